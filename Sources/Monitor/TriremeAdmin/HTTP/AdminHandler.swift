// One connection of the admin server: it takes a request through the gate, and writes the site's answer.
import NIOCore
import NIOHTTP1
import Trireme

final class AdminHandler: ChannelInboundHandler {
    typealias InboundIn = HTTPServerRequestPart

    /// A load balancer has neither a user nor a certificate.
    private static let openPaths: Set<String> = ["/healthz", "/readyz"]

    private let gate: AdminGate
    private let tls: AnyObject?
    private let limits: AdmissionLimits?
    private let connections: AdminConnections
    private let site: AdminServer.Site
    private var channel: (any Channel)?
    private var head: HTTPRequestHead?
    private var body: [UInt8] = []
    /// Requests that were sent after the last one get no answer.
    private var isClosing: Bool = false

    /// - Parameter tls: what ``AdminGate/addTLS(to:)`` has returned.
    init(
        gate: AdminGate, tls: AnyObject?, limits: AdmissionLimits?, connections: AdminConnections,
        site: @escaping AdminServer.Site
    ) {
        self.gate = gate
        self.tls = tls
        self.limits = limits
        self.connections = connections
        self.site = site
    }

    func handlerAdded(context: ChannelHandlerContext) { channel = context.channel }
    func handlerRemoved(context: ChannelHandlerContext) { (channel, head, body) = (nil, nil, []) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isClosing else { return }
        switch Self.unwrapInboundIn(data) {
        case .head(let head): (self.head, body) = (head, [])
        case .body(let part): body += part.readableBytesView.prefix(AdminRequest.bodyBytesMaximum + 1 - body.count)
        case .end:
            guard let head else { return }
            let path = AdminProtocol.split(Self.wholePath(of: head)).path
            if let refusal = gate.refusal(of: context.remoteAddress?.ipAddress, at: path) {
                return answer(after: refusal)
            }
            // A check may wait for a slow hash long after the connection has ended, so it holds nothing but the credentials.
            let verdict = context.eventLoop.makePromise(of: AdminGate.Verdict.self)
            verdict.futureResult.assumeIsolated().whenSuccess { [weak self] in self?.answer(after: $0) }
            let credentials = head.headers.first(name: "Authorization").flatMap(BasicCredentials.init(header:))
            gate.check(credentials, hasCertificate: context.channel.hasPeerCertificate) { verdict.succeed($0) }
        }
    }

    /// The pipeline holds the next request back until this one has its answer.
    private func answer(after verdict: AdminGate.Verdict) {
        guard let channel, channel.isActive, let head = head.take() else { return }
        let peer = channel.remoteAddress?.ipAddress
        let wholePath = Self.wholePath(of: head)
        let (shard, path) = AdminProtocol.split(wholePath)
        var caller: AdminCaller?
        var refusal: AdminAnswer?
        var line: RefusalLog.Kind?
        switch verdict {
        case .admitted(let admitted) where connections.admit(channel, as: admitted):
            caller = admitted
            limits?.lift()
        case .admitted:
            refusal = .text("too many connections are open here: try again later\n", status: 503)
            line = .full
        case .refused(let answer, let kind): (refusal, line) = (answer, kind)
        }
        if Self.openPaths.contains(path) { refusal = nil }
        // A health check also tells whether a secret is right.
        if let line, refusal != nil || line == .wrongSecret { gate.refusals.note(line, from: peer) }
        refusal = refusal ?? Self.refusal(of: head.method, at: path)
        // After a reload the next handshake checks the client's certificate again.
        isClosing = caller == nil || !head.isKeepAlive || !gate.isCurrent(tls: tls)
        let request = AdminRequest(
            shard: shard, path: path, headers: head.headers, body: body, caller: caller, peer: peer ?? "")
        let writer = AnswerWriter(channel: channel, request: head, closes: isClosing)
        Task { [gate, site, refusal] in
            let found = if let refusal { refusal } else { await site(request) }
            let answer =
                found ?? .text(AdminRefusal.noPage.rawValue + " \(wholePath); / lists what there is\n", status: 404)
            await writer.write(answer) { request.caller.map(gate.isCurrent) ?? false }
        }
    }

    private static func wholePath(of head: HTTPRequestHead) -> String { String(head.uri.prefix { $0 != "?" }) }

    private static func refusal(of method: HTTPMethod, at path: String) -> AdminAnswer? {
        let allowed: [HTTPMethod] = path == AdminProtocol.controlPath ? [.POST] : [.GET, .HEAD]
        guard !allowed.contains(method) else { return nil }
        let names = allowed.map(\.rawValue)
        let sentence = "only \(names.joined(separator: " and ")) \(names.count == 1 ? "is" : "are") answered here\n"
        return .text(sentence, status: 405).with("Allow", names.joined(separator: ", "))
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is IdleStateHandler.IdleStateEvent { context.channel.abort() }
    }
    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        gate.noteFailedHandshake(error, from: context.remoteAddress?.ipAddress)
        context.close(promise: nil)
    }
}
