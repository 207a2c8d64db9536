// A host's datagrams to the other hosts: its gossip, and questions with their answers. It has one thread, and any other may call it.
import CTriremeSockets
import Glibc
import Synchronization
import TriremeAwaits
import TriremeClientProtocol

package final class HostNetwork: Sendable {
    package enum Topic: UInt8, Sendable {
        case directory, progress, redis, clients, moves, registers, holds, registerPause
    }
    /// It must not block, and may reply later. A question may come more than once.
    package typealias Answerer = @Sendable (_ question: [UInt8], _ reply: @escaping @Sendable ([UInt8]) -> Void) -> Void

    /// Other releases read it: only add cases.
    private enum Message {
        case gossip(Swim.Message)
        case question(UInt64, topic: UInt8, [UInt8])
        case answer(UInt64, [UInt8])
    }
    private struct Question {
        let host: Int
        let message: Message
        let end: ContinuousClock.Instant
        let settle: @Sendable ([UInt8]?) -> Void
    }
    private struct State {
        /// `nil` after the end, and where the port cannot be had.
        var socket: GossipSocket?
        var isStopping: Bool = false
        var swim: Swim
        var version: UInt64 = 0
        var addresses: HostAddresses
        /// Where a host's last datagram came from.
        var origins: [Int: HostPort] = [:]
        /// Their machines have refused a datagram since they were last heard.
        var refusing: Set<Int> = []
        var keylessAt: ContinuousClock.Instant?
        var bin: ParcelBin = ParcelBin()
        var questions: [UInt64: Question] = [:]
        var answerers: [Topic: Answerer] = [:]
        var onDeparted: (@Sendable (_ host: Int) -> Void)?
        var onNewerVersion: (@Sendable (_ host: Int) -> Void)?
    }
    private static let messages: Wire<Message> = TransactionCoding.wire()
    private static let parcels: Wire<Parcel> = TransactionCoding.wire()

    let cipher: HostCipher
    /// Why this host is cut off from the gossip.
    let failure: TriremeError?
    private let me: Int
    private let cluster: UInt128
    private let bell: Bell
    private let state: Mutex<State>

    /// It may look names up. The caller has to ``stop()`` it.
    init(_ configuration: Configuration, host: Int) throws(TriremeError) {
        (me, cluster) = (host, UInt128(configuration.clusterID.high) << 64 | UInt128(configuration.clusterID.low))
        (cipher, bell) = (try HostCipher(configuration), try Bell())
        var first = State(
            swim: Swim(host: host, seed: .random(in: .min ... .max)), addresses: HostAddresses(configuration))
        first.swim.set(hosts: configuration.members.map(\.id))
        let unknown = TriremeError(
            .network, "this host has no address or no UDP port: check its name, and lower group.port")
        let opened = Result { [place = first.addresses.places[host]] () throws(TriremeError) in
            guard let place else { throw unknown }
            let own: IPAddress? = configuration.member(host)?.bindAddress.flatMap { IPAddress($0) }
            return try GossipSocket(
                at: HostPort(address: own ?? place.address, port: place.port), dscp: configuration.dscp)
        }
        if case .failure(let error) = opened { failure = error } else { failure = nil }
        first.socket = try? opened.get()
        state = Mutex(first)
        guard let socket = first.socket else { return }
        do { try detachThread(named: "trireme-gossip") { self.run(socket) } } catch {
            close(socket.descriptor)
            throw error
        }
    }

    /// Returns when the port is free.
    func stop() {
        state.withLock { $0.isStopping = true }
        bell.ring()
        while state.withLock({ $0.socket != nil }) { usleep(500) }
        let left = state.withLock { state in
            (exchange(&state.answerers, with: [:]), state.onNewerVersion.take(), exchange(&state.questions, with: [:]))
        }
        for question in left.2.values { question.settle(nil) }
    }

    // MARK: What it knows

    var addresses: HostAddresses { state.withLock { $0.addresses } }
    /// It may look names up.
    func meet(_ configuration: Configuration, file: Configuration, departed: [Int: String]) {
        let present = HostAddresses(configuration, file: file.members, departed: departed, earlier: addresses)
        state.withLock { state in
            state.origins = state.origins.filter { present.places[$0.key] == state.addresses.places[$0.key] }
            state.addresses = present
            state.swim.set(hosts: configuration.members.map(\.id))
        }
    }

    /// Of this host's directory; 0 while it has none.
    package var version: UInt64 { state.withLock { $0.version } }
    func announce(version: UInt64) {
        state.withLock { state in
            state.version = version
            state.swim.set(version: version)
        }
    }
    func whenNewerVersion(_ body: @escaping @Sendable (_ host: Int) -> Void) {
        state.withLock { $0.onNewerVersion = body }
    }

    func whenDepartedSpeaks(_ body: @escaping @Sendable (_ host: Int) -> Void) {
        state.withLock { $0.onDeparted = body }
    }

    package func health(of host: Int) -> Swim.Health {
        state.withLock { $0.refusing.contains(host) ? .dead : $0.swim[host] }
    }
    /// Whether a host without a key has spoken lately.
    var hearsKeyless: Bool { state.withLock { $0.keylessAt.map { .now < $0 + .seconds(10) } == true } }

    // MARK: Questions

    package func answer(_ topic: Topic, with answerer: @escaping Answerer) {
        state.withLock { $0.answerers[topic] = answerer }
    }

    /// Repeats the question until it is answered. `settle` gets `nil` where the host is gone, or the time is up.
    package func ask(
        _ host: Int, _ topic: Topic, _ bytes: [UInt8], timeout: Duration, settle: @escaping @Sendable ([UInt8]?) -> Void
    ) {
        let id = UInt64.random(in: .min ... .max)
        let question = Question(
            host: host, message: .question(id, topic: topic.rawValue, bytes), end: .now + timeout, settle: settle)
        let (isAsked, own) = state.withLock { state in
            let own = host == me ? state.answerers[topic] : nil
            guard !state.isStopping, host == me ? own != nil : state.socket != nil else { return (false, own) }
            state.questions[id] = question
            if host != me { send(question.message, to: host, &state) }
            return (true, own)
        }
        guard isAsked else { return settle(nil) }
        own?(bytes) { [self] answer in state.withLock { $0.questions.removeValue(forKey: id) }?.settle(answer) }
    }
    func ask(_ host: Int, _ topic: Topic, _ bytes: [UInt8], timeout: Duration) async -> [UInt8]? {
        await withCheckedContinuation { caller in
            ask(host, topic, bytes, timeout: timeout) { caller.resume(returning: $0) }
        }
    }

    /// Sends a message once, and expects no answer. This host's own answerer gets it at once.
    func tell(_ hosts: [Int], _ topic: Topic, _ bytes: [UInt8]) {
        let own = state.withLock { state in
            for host in hosts where host != me { send(.question(0, topic: topic.rawValue, bytes), to: host, &state) }
            return hosts.contains(me) ? state.answerers[topic] : nil
        }
        own?(bytes) { _ in }
    }

    /// Asks those of the hosts that may be alive, side by side. A host of an earlier release is silent on a topic that it lacks.
    ///
    /// - Parameter includesDead: also asks those that the gossip takes for dead, since they may just have started.
    func ask(all hosts: [Int], _ topic: Topic, _ bytes: [UInt8], timeout: Duration, includesDead: Bool = false) async
        -> [Int: [UInt8]]
    {
        await withTaskGroup(of: (Int, [UInt8]?).self) { group in
            for host in hosts where includesDead || health(of: host) != .dead {
                group.addTask { (host, await self.ask(host, topic, bytes, timeout: timeout)) }
            }
            return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
        }
    }

    private func send(_ message: Message, to host: Int, _ state: inout State) {
        guard let socket = state.socket, let place = state.origins[host] ?? state.addresses.places[host] else { return }
        // A full receive buffer drops the last ones, which must not be the same each time.
        for parcel in Parcel.all(of: Self.messages.encode(message), cluster: cluster, from: me, to: host).shuffled() {
            for datagram in cipher.wrap(Self.parcels.encode(parcel)) { socket.send(datagram, to: place) }
        }
    }

    // MARK: The thread

    private func run(_ socket: GossipSocket) {
        var due = ContinuousClock.now
        while !state.withLock({ $0.isStopping }) {
            trm_socket_wait(socket.descriptor, false, bell.descriptor, max(.zero, due - .now).wholeNanoseconds)
            while let place = socket.refusal() { noteRefusal(at: place) }
            for _ in 0..<1_024 {
                guard let (datagram, origin) = socket.receive() else { break }
                take(datagram, from: origin)
            }
            guard .now >= due else { continue }
            due = .now + .milliseconds(Swim.tickMilliseconds)
            tick()
        }
        state.withLock { state in
            close(socket.descriptor)
            state.socket = nil
        }
    }

    private func tick() {
        state.withLock { state in
            for (host, message) in state.swim.tick() { send(.gossip(message), to: host, &state) }
            for question in state.questions.values where question.host != me {
                send(question.message, to: question.host, &state)
            }
        }
        giveUp { $0.end <= .now }
    }

    private func noteRefusal(at place: HostPort) {
        let host = state.withLock { state in
            let host =
                (state.origins.first { $0.value == place } ?? state.addresses.places.first { $0.value == place })?.key
            if let host {
                state.refusing.insert(host)
                state.origins[host] = nil
            }
            return host
        }
        giveUp { $0.host == host }
    }

    private func giveUp(where isOver: (Question) -> Bool) {
        let over = state.withLock { state in
            state.questions.filter { isOver($0.value) }.keys.compactMap { state.questions.removeValue(forKey: $0) }
        }
        for question in over { question.settle(nil) }
    }

    private func take(_ datagram: [UInt8], from origin: HostPort) {
        guard let (bytes, form) = cipher.unwrap(datagram), let parcel = try? Self.parcels.decode(bytes),
            parcel.cluster == cluster, parcel.receiver == me, parcel.sender != me
        else { return }
        let sender = Int(parcel.sender)
        let work: (() -> Void)? = state.withLock { state in
            if let former = state.addresses.departed[sender] {
                guard former == origin.address, let tell = state.onDeparted else { return nil }
                state.origins[sender] = origin
                return { tell(sender) }
            }
            // With the key, a host may be new to this one.
            guard form == .encrypted || state.addresses.isOfHost(origin.address) else { return nil }
            state.origins[sender] = origin
            state.refusing.remove(sender)
            if form == .keyless { state.keylessAt = .now }
            guard let whole = state.bin.take(parcel), let message = try? Self.messages.decode(whole) else { return nil }
            return take(message, from: sender, &state)
        }
        work?()
    }

    /// Returns what has to be done outside of the lock.
    private func take(_ message: Message, from sender: Int, _ state: inout State) -> (@Sendable () -> Void)? {
        switch message {
        case .gossip(let gossip):
            for (host, reply) in state.swim.receive(gossip, from: sender) { send(.gossip(reply), to: host, &state) }
            guard gossip.version > state.version, let fetch = state.onNewerVersion else { return nil }
            return { fetch(sender) }
        case .question(let id, let topic, let bytes):
            guard let answerer = Topic(rawValue: topic).flatMap({ state.answerers[$0] }) else { return nil }
            return {
                answerer(bytes) { answer in self.state.withLock { self.send(.answer(id, answer), to: sender, &$0) } }
            }
        case .answer(let id, let bytes):
            guard state.questions[id]?.host == sender, let question = state.questions.removeValue(forKey: id) else {
                return nil
            }
            return { question.settle(bytes) }
        }
    }
}
