// Decides with which secret a replica encrypts, and whom it greets. It has no socket and no clock. The thread that owns the network.
import TriremeCore

/// Members greet each other under every secret that they hold. A member *confirms* a secret when it says that it has admitted this replica
/// under it. A replica encrypts with the secret that most members confirm, and of those with the newest.
package final class DatagramEncryption {
    /// Between greetings to a member that has not confirmed the secret.
    private static let urgentNanoseconds: UInt64 = 25_000_000
    /// Between greetings to one that has.
    private static let calmNanoseconds: UInt64 = 250_000_000
    /// A member that is down must not hold a rotation up. Greetings stream at any distance, so this depends on no round trip.
    private static let confirmationNanoseconds: UInt64 = 3_000_000_000
    /// A member whose confirmation is older has missed two greetings, and may have stopped.
    private static let freshNanoseconds: UInt64 = 600_000_000

    private struct Agreement {
        let channel: KeyChannel
        /// The channel's. Each message looks for it, and to read it there would count references.
        let number: UInt16
        /// Members that confirm the secret, one bit each, and when each confirmation ends.
        var confirming: UInt16 = 0
        var confirmedUntil: InlineArray<16, UInt64> = InlineArray(repeating: 0)
        var greetAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    }

    let isRequired: Bool
    private let ring: KeyRing
    private let origin: DatagramOrigin
    private let address: IPAddress
    @exclusivity(unchecked) private var others: UInt16
    private let firstCounter: UInt64
    private var version: Int = 0
    /// By rising number.
    @exclusivity(unchecked) private var agreements: [Agreement] = []
    /// When an unproven greeting from an unknown address is answered next.
    private var answerAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var told: InlineArray<16, HeldKeys> = InlineArray(repeating: HeldKeys())
    @exclusivity(unchecked) private var now: UInt64 = 0
    @exclusivity(unchecked) private var reviewAt: UInt64 = 0
    /// Nil while this replica sends plaintext.
    @exclusivity(unchecked) private(set) var sending: KeyChannel?

    /// - Parameters:
    ///   - address: from which this replica sends.
    ///   - members: bit i is set if replica i is a member.
    ///   - firstCounter: tests begin just before a key is used up.
    package init(_ ring: KeyRing, origin: DatagramOrigin, address: IPAddress, members: UInt16, firstCounter: UInt64 = 0)
    {
        self.ring = ring
        self.origin = origin
        self.address = address
        self.firstCounter = firstCounter
        isRequired = ring.isRequired
        others = members & ~(1 << UInt16(origin.me.rawValue))
        review()
    }

    /// The other members have changed. One that has left confirms nothing.
    package func follow(others: UInt16) {
        self.others = others
        for place in agreements.indices { agreements[place].confirming &= others }
        reviewAt = 0
    }

    /// Call it before anything is received, and then until it returns nil. It costs one comparison while nothing is due.
    package func greetingDue(now: UInt64) -> DueGreeting? {
        self.now = now
        guard now >= reviewAt else { return nil }
        review()
        for place in agreements.indices {
            for member in MemberSet(bits: others) where now >= agreements[place].greetAt[member.index] {
                let isCalm = agreements[place].confirming & Self.bit(member) != 0
                agreements[place].greetAt[member.index] = now + (isCalm ? Self.calmNanoseconds : Self.urgentNanoseconds)
                let channel = agreements[place].channel
                return DueGreeting(member: member, channel: channel, echo: channel.challenge(of: member))
            }
        }
        reviewAt = now + Self.urgentNanoseconds
        return nil
    }

    /// A machine that has left may not know this replica, and reads nothing of it before they have greeted each other.
    package func greeting(toFormer member: ReplicaID) -> DueGreeting? {
        sending.map { DueGreeting(member: member, channel: $0, echo: $0.challenge(of: member)) }
    }

    func greeting(_ due: DueGreeting) -> Greeting {
        due.channel.greeting(to: due.member, echo: due.echo, keys: own, now: now)
    }

    /// Decrypts a member's message in place, or says why not.
    func decrypt(_ message: EncryptedMessage, from source: IPAddress) -> Refusal? {
        guard let place = place(of: message.secret) else { return .unknownKey }
        guard message.recipients & Self.bit(origin.me) != 0 else { return .recipient }
        return agreements[place].channel.decrypt(message, from: source, now: now)
    }

    /// For a message that was just decrypted; `nil` unless it is a fragment.
    func successors(of message: EncryptedMessage) -> KeyChannel.Successors? {
        guard message.kind == DatagramKind.fragment.rawValue, let place = place(of: message.secret) else { return nil }
        return agreements[place].channel.successors(of: message)
    }

    /// Takes a decrypted greeting. Returns the answer, if it needs one.
    func take(_ greeting: Greeting, in message: EncryptedMessage, from source: IPAddress, isFromItsAddress: Bool)
        -> DueGreeting?
    {
        let (member, place) = (message.sender, place(of: message.secret)!)
        let channel = agreements[place].channel
        let answer = DueGreeting(
            member: member, channel: channel, echo: Challenge(salt: message.salt, round: greeting.round))
        let standing = channel.take(greeting, in: message, from: source, isFromItsAddress: isFromItsAddress, now: now)
        guard case .admitted(let isNew, let hasAdmittedUs) = standing else {
            guard !isFromItsAddress else { return answer }
            // It may be a recording from an address that is gone. Answers would wait for ARP there, and fill the member's socket.
            guard now >= answerAt[member.index] else { return nil }
            answerAt[member.index] = now + Self.urgentNanoseconds
            return answer
        }
        // A copy of the member at another address has no say.
        if isFromItsAddress, others & Self.bit(member) != 0 {
            told[member.index] = greeting.keys
            for other in agreements.indices where !greeting.keys.contains(agreements[other].channel.number) {
                agreements[other].confirming &= ~Self.bit(member)
            }
            if hasAdmittedUs {
                agreements[place].confirming |= Self.bit(member)
                agreements[place].confirmedUntil[member.index] = now + Self.confirmationNanoseconds
            }
            choose()
        }
        return isNew || !hasAdmittedUs ? answer : nil
    }

    // MARK: Which secret

    private func review() {
        // Older confirmations count only where the fresh ones make no majority.
        let fresh = now + Self.confirmationNanoseconds - Self.freshNanoseconds
        let time = agreements.indices.contains { hasMajority($0, at: fresh) } ? fresh : now
        let changed = ring.exchange(version: &version) { hasMajority($0, at: time) }
        if let changed { adopt(changed) }
        for place in agreements.indices {
            for member in MemberSet(bits: agreements[place].confirming)
            where now >= agreements[place].confirmedUntil[member.index] {
                agreements[place].confirming &= ~Self.bit(member)
            }
        }
        choose()
    }

    /// Not by `confirming`: whoever holds the old secret could deny the new one in the members' names, and so block the removal.
    private func hasMajority(_ place: Int, at time: UInt64) -> Bool {
        let reached = MemberSet(bits: others).count { time < agreements[place].confirmedUntil[$0.index] }
        return reached > 0 && 2 * (reached + 1) > others.nonzeroBitCount + 1
    }

    /// What was admitted under a secret that is gone goes with it. A secret that comes back gets a new salt.
    private func adopt(_ secrets: [any SharedSecret]) {
        agreements = secrets.map { secret in
            var kept = agreements.first { $0.channel.secret.isSame(as: secret) }
            kept?.greetAt = InlineArray(repeating: 0)
            return kept
                ?? Agreement(
                    channel: KeyChannel(
                        secret, origin: origin, address: address, salt: ring.makeSalt(), firstCounter: firstCounter),
                    number: secret.number)
        }
    }

    private func choose() {
        var best = 0
        for place in agreements.indices
        where agreements[place].confirming.nonzeroBitCount >= agreements[best].confirming.nonzeroBitCount {
            best = place
        }
        let confirming = agreements[best].confirming
        let encrypts =
            isRequired || confirming == others || MemberSet(bits: confirming).contains { told[$0.index].isRequired }
        sending = encrypts ? agreements[best].channel : nil
    }

    private func place(of secret: UInt16) -> Int? {
        for place in agreements.indices where agreements[place].number == secret { return place }
        return nil
    }
    private static func bit(_ member: ReplicaID) -> UInt16 { 1 << UInt16(member.rawValue) }

    // MARK: What operators see

    private var own: HeldKeys {
        var keys = HeldKeys(inUse: sending?.number ?? 0, isRequired: isRequired)
        for place in agreements.indices { keys.numbers[place] = agreements[place].channel.number }
        return keys
    }

    /// What this replica holds, or what another member has said lately.
    package func keys(of member: ReplicaID) -> MemberKeys {
        guard member == origin.me || agreements.contains(where: { $0.confirming & Self.bit(member) != 0 }) else {
            return MemberKeys()
        }
        let keys = member == origin.me ? own : told[member.index]
        return MemberKeys(inUse: keys.inUse, oldest: keys.numbers[0], newest: keys.newest, isRequired: keys.isRequired)
    }

    func hasRefusedFile(_ member: ReplicaID) -> Bool { member == origin.me && ring.isFileRefused }

    func isConfirmed(_ secret: UInt16, by member: ReplicaID) -> Bool {
        place(of: secret).map { agreements[$0].confirming & Self.bit(member) != 0 } ?? false
    }
}
