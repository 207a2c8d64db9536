// How one host asks a Redis node whether it serves: through the hosts' gossip. While the cluster may have hosts of a release without that, it
// sends one line each way on the RESP port, before TLS and without a user.
import NIOCore
import NIOPosix
import Trireme

/// A node's answer to a probe.
package struct RespNodeState: Sendable, Equatable {
    /// Whether its replica gets commands executed.
    package var isReady: Bool
    package var epoch: Int
    /// The hosts of that epoch's members, as far as the node knows them.
    package var hosts: [Int]
    /// The ranges that have moved to its shard.
    package var runs: [RangePlaces.Run] = []

    package init(isReady: Bool, epoch: Int = 0, hosts: [Int] = []) {
        (self.isReady, self.epoch, self.hosts) = (isReady, epoch, hosts)
    }

    /// Words after these are for later releases.
    fileprivate var line: String {
        let moves = runs.map { " \($0.first):\($0.last):\($0.shard):\($0.epoch)" }.joined()
        return "\(isReady ? "ready" : "unready") \(epoch) \(hosts.map(String.init).joined(separator: ","))\(moves)\n"
    }

    /// Any other line, such as the error about too many clients, means that the node is not ready.
    fileprivate init(line: String) {
        let words = line.split(whereSeparator: \.isWhitespace)
        self.init(isReady: words.first == "ready")
        guard isReady || words.first == "unready", words.count >= 3, let told = Int(words[1]) else { return }
        (epoch, hosts) = (told, words[2].split(separator: ",").compactMap { Int($0) })
        runs = words.compactMap { word in
            let numbers = word.split(separator: ":").compactMap { UInt32($0) }
            guard numbers.count == 4, numbers[0] <= numbers[1] else { return nil }
            return RangePlaces.Run(Int(numbers[0])...Int(numbers[1]), shard: Int(numbers[2]), epoch: numbers[3])
        }
    }
}

/// What a Redis Cluster needs of the hosts' gossip.
package struct RespGossip: Sendable {
    package typealias Ask =
        @Sendable (_ host: Int, [UInt8], Duration, _ settle: @escaping @Sendable ([UInt8]?) -> Void) -> Void

    /// Whether all hosts take part.
    let isInUse: @Sendable () -> Bool
    /// It settles at once for a host that the gossip has found dead.
    let ask: Ask

    package init(isInUse: @escaping @Sendable () -> Bool, ask: @escaping Ask) {
        (self.isInUse, self.ask) = (isInUse, ask)
    }
}

extension RespClusterNode {
    var probeAnswer: String {
        var state = state()
        state.runs = ranges.arrived
        if ranges.isDiverted { state.isReady = false }
        return state.line
    }
}

enum RespProbe {
    /// For two round trips between continents.
    private static var timeout: TimeAmount { .seconds(1) }
    private static var answerBytesMaximum: Int { 512 << 10 }
    /// No RESP command and no TLS record begins with a zero.
    private static var marker: String { "\0trireme " }

    private static func question(_ cluster: ClusterID) -> String { "\(marker)\(cluster)\n" }

    /// Call it on `eventLoop`. The result is `nil` where the node does not answer in time; the future never fails.
    static func ask(_ node: RespNodeAddress, by gossip: RespGossip, on eventLoop: any EventLoop) -> EventLoopFuture<
        RespNodeState?
    > {
        guard gossip.isInUse() else { return askPlainly(node, on: eventLoop) }
        let answer = eventLoop.makePromise(of: RespNodeState?.self)
        gossip.ask(node.host, Array("\(node.cluster)".utf8), .nanoseconds(timeout.nanoseconds)) { bytes in
            answer.succeed(
                bytes.flatMap { $0.isEmpty ? nil : RespNodeState(line: String(decoding: $0, as: UTF8.self)) })
        }
        return answer.futureResult
    }

    static func askPlainly(_ node: RespNodeAddress, on eventLoop: any EventLoop) -> EventLoopFuture<RespNodeState?> {
        let answer = eventLoop.makePromise(of: RespNodeState?.self)
        let deadline = eventLoop.scheduleTask(in: timeout) { answer.succeed(nil) }
        let bootstrap = ClientBootstrap(group: eventLoop).connectTimeout(timeout).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Asker(answer)) }
        }
        let connected =
            (try? SocketAddress(ipAddress: node.names[0], port: node.port)).map { bootstrap.connect(to: $0) }
            ?? bootstrap.connect(host: node.names[0], port: node.port)
        connected.whenComplete { result in
            guard case .success(let channel) = result else { return answer.succeed(nil) }
            channel.closeFuture.whenComplete { _ in answer.succeed(nil) }
            channel.writeAndFlush(ByteBuffer(string: question(node.cluster)), promise: nil)
            answer.futureResult.whenComplete { _ in channel.close(promise: nil) }
        }
        return answer.futureResult.always { _ in deadline.cancel() }
    }

    private final class Asker: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        private let answer: EventLoopPromise<RespNodeState?>
        private var bytes: [UInt8] = []

        init(_ answer: EventLoopPromise<RespNodeState?>) { self.answer = answer }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            bytes += unwrapInboundIn(data).readableBytesView.prefix(answerBytesMaximum - bytes.count)
            if let end = bytes.firstIndex(of: UInt8(ascii: "\n")) {
                answer.succeed(RespNodeState(line: String(decoding: bytes[..<end], as: UTF8.self)))
            } else if bytes.count == answerBytesMaximum {
                answer.succeed(nil)
            }
        }
    }

    /// The first handler of a node's connections. It leaves the pipeline once it has seen that the peer is a client.
    final class Answerer: ChannelInboundHandler, RemovableChannelHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer
        private let node: RespClusterNode

        init(_ node: RespClusterNode) { self.node = node }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let bytes = unwrapInboundIn(data).readableBytesView
            guard bytes.starts(with: marker.utf8) else {
                context.fireChannelRead(data)
                return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
            }
            // Whoever does not know the shard's ID learns nothing.
            if bytes.starts(with: question(node.cluster).utf8), node.host.answersPlainProbes {
                return context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: node.probeAnswer))).whenComplete {
                    [channel = context.channel] _ in
                    channel.close(promise: nil)
                }
            }
            context.close(promise: nil)
        }
    }
}
