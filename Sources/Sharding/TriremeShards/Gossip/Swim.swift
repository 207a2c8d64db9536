// Which hosts are alive, as SWIM finds out (PROTOCOL §22): random probes, indirect probes, suspicion, and news carried along. Pure.

/// Its results are only hints. It counts ticks and reads no clock, so a process that was frozen blames nobody for that time.
package struct Swim: Sendable {
    package static let tickMilliseconds: Int = 200
    /// The ages of an unanswered probe, in ticks. Until the last one it is repeated with every tick.
    private static let indirectAge: Int = 2
    private static let suspectAge: Int = 4
    private static let deadAge: Int = 9
    /// So many hosts probe on this one's behalf, and so many get its news with each tick.
    private static let fanout: Int = 3
    private static let rumorsInMessage: Int = 32
    private static let greetings: Int = 8

    package enum Health: UInt8, Sendable { case alive, suspect, dead }
    package struct Rumor: Sendable, Equatable {
        let host: UInt16
        /// Only the host itself raises it, to refute what others say.
        let incarnation: UInt32
        let health: Health

        fileprivate func overrides(_ other: Rumor) -> Bool {
            (incarnation, health.rawValue) > (other.incarnation, other.health.rawValue)
        }
    }
    /// Other releases read it, so its fields never change.
    package struct Message: Sendable {
        enum Kind: Sendable {
            case ping(UInt32)
            case ack(UInt32)
            case relay(to: UInt16, UInt32)
            case news
        }
        let kind: Kind
        let incarnation: UInt32
        /// Of the sender's directory.
        package let version: UInt64
        let rumors: [Rumor]
    }
    package typealias Outgoing = (host: Int, message: Message)

    private struct Probe {
        let host: Int
        let number: UInt32
        var age: Int = 0
        /// The host for which this one probes, and that host's number.
        var asker: (host: Int, number: UInt32)?
    }

    private let me: Int
    private var incarnation: UInt32 = 0
    private var peers: [Int: Rumor] = [:]
    private var ids: [Int] = []
    /// Those that have not had their probe in this round.
    private var round: [Int] = []
    private var probes: [Probe] = []
    private var news: [(rumor: Rumor, sendsLeft: Int)] = []
    private var version: UInt64 = 0
    /// For so many ticks the version is news.
    private var versionTicks: Int = 0
    private var hasGreeted: Bool = false
    private var random: Xorshift

    package init(host: Int, seed: UInt64) { (me, random) = (host, Xorshift(state: seed | 1)) }

    /// A host counts as alive until a probe fails.
    package subscript(host: Int) -> Health { peers[host]?.health ?? .alive }

    package mutating func set(hosts: [Int]) {
        ids = hosts.filter { $0 != me }
        let all = ids.map { ($0, peers[$0] ?? Rumor(host: UInt16(clamping: $0), incarnation: 0, health: .alive)) }
        peers = Dictionary(all) { first, _ in first }
        probes = probes.filter { peers[$0.host] != nil }
    }
    package mutating func set(version: UInt64) {
        if exchange(&self.version, with: version) != version { versionTicks = 2 }
    }

    // MARK: Time

    package mutating func tick() -> [Outgoing] {
        var out: [Outgoing] = []
        for var probe in exchange(&probes, with: []) {
            probe.age += 1
            if repeats(probe, into: &out) { probes.append(probe) }
        }
        for _ in 0..<(exchange(&hasGreeted, with: true) ? 1 : min(Self.greetings, ids.count)) {
            guard let host = nextInRound(), !probes.contains(where: { $0.host == host && $0.asker == nil }) else {
                continue
            }
            out.append(begin(Probe(host: host, number: random.next())))
        }
        if !news.isEmpty || versionTicks > 0 { for host in someAlive(but: me) { out.append(message(.news, to: host)) } }
        versionTicks = max(0, versionTicks - 1)
        return out
    }

    /// Returns whether the probe goes on.
    private mutating func repeats(_ probe: Probe, into out: inout [Outgoing]) -> Bool {
        // The dead get one ping in each round, so that a partition heals.
        guard probe.asker == nil, let peer = peers[probe.host], peer.health != .dead else {
            return probe.age < Self.suspectAge
        }
        if probe.age >= Self.suspectAge {
            let health: Health = probe.age >= Self.deadAge ? .dead : .suspect
            adopt(Rumor(host: peer.host, incarnation: peer.incarnation, health: health))
            guard health != .dead else { return false }
        }
        out.append(message(.ping(probe.number), to: probe.host))
        guard probe.age >= Self.indirectAge else { return true }
        for helper in someAlive(but: probe.host) {
            out.append(message(.relay(to: peer.host, probe.number), to: helper))
        }
        return true
    }

    private mutating func nextInRound() -> Int? {
        if round.isEmpty { round = ids.shuffled(using: &random) }
        return round.popLast().flatMap { peers[$0] == nil ? nil : $0 }
    }
    private mutating func someAlive(but other: Int) -> [Int] {
        var found: [Int] = []
        for _ in 0..<4 * Self.fanout where found.count < Self.fanout {
            guard let host = ids.randomElement(using: &random), host != other, self[host] != .dead,
                !found.contains(host)
            else { continue }
            found.append(host)
        }
        return found
    }
    private mutating func begin(_ probe: Probe) -> Outgoing {
        probes.append(probe)
        return message(.ping(probe.number), to: probe.host)
    }

    // MARK: Messages

    package mutating func receive(_ received: Message, from sender: Int) -> [Outgoing] {
        adopt(Rumor(host: UInt16(clamping: sender), incarnation: received.incarnation, health: .alive))
        for rumor in received.rumors.prefix(Self.rumorsInMessage + 1) { adopt(rumor) }
        // A host learns of a suspicion with every message to it.
        var out = self[sender] == .alive ? [] : [message(.news, to: sender)]
        switch received.kind {
        case .ping(let number): return [message(.ack(number), to: sender)]
        case .relay(let host, let number) where peers[Int(host)] != nil && probes.count < 256:
            out.append(begin(Probe(host: Int(host), number: random.next(), asker: (sender, number))))
        case .ack(let number):
            guard let place = probes.firstIndex(where: { $0.number == number }),
                let asker = probes.remove(at: place).asker
            else { break }
            out.append(message(.ack(asker.number), to: asker.host))
        case .relay, .news: break
        }
        return out
    }

    private mutating func adopt(_ rumor: Rumor) {
        let host = Int(rumor.host)
        guard host != me else {
            guard rumor.health != .alive, rumor.incarnation >= incarnation else { return }
            incarnation = rumor.incarnation &+ 1
            return spread(Rumor(host: rumor.host, incarnation: incarnation, health: .alive))
        }
        guard let known = peers[host], rumor.overrides(known) else { return }
        peers[host] = rumor
        spread(rumor)
        if rumor.health == .alive { probes.removeAll { $0.host == host && $0.asker == nil } }
    }
    private mutating func spread(_ rumor: Rumor) {
        news.removeAll { $0.rumor.host == rumor.host }
        news.append((rumor, 3 * (Int.bitWidth - ids.count.leadingZeroBitCount + 1)))
    }

    private mutating func message(_ kind: Message.Kind, to host: Int) -> Outgoing {
        var rumors = peers[host].map { $0.health == .alive ? [] : [$0] } ?? []
        if !news.isEmpty {
            // The newest news comes first.
            for place in news.indices.suffix(Self.rumorsInMessage) {
                rumors.append(news[place].rumor)
                news[place].sendsLeft -= 1
            }
            news.removeAll { $0.sendsLeft == 0 }
        }
        return (host, Message(kind: kind, incarnation: incarnation, version: version, rumors: rumors))
    }
}

private struct Xorshift: RandomNumberGenerator, Sendable {
    var state: UInt64

    mutating func next() -> UInt64 {
        state ^= state >> 12
        state ^= state << 25
        state ^= state >> 27
        return state &* 0x2545_F491_4F6C_DD1D
    }
}
