// One host's votes on all registers (PROTOCOL §23). Pure.

/// Store the result of ``takeRecords()`` before any reply leaves ◆.
package struct RegisterKeeper: Sendable {
    package typealias Acceptor = PaxosAcceptor<RegisterBallot, RegisterState>
    /// Files have these: only add cases.
    package enum Record: Sendable {
        case keepers(RegisterKeepers)
        case register(RegisterName, Acceptor)
    }
    /// The change that has waited longest. It only orders contenders, so a restart may forget it.
    private struct Claim {
        let ticket: UInt64
        let salt: UInt64
        let until: UInt64
    }
    private static let entriesMaximum: Int = 4 * Register.maximumCount

    private let me: Keeper
    private var keepers: RegisterKeepers = RegisterKeepers()
    private var acceptors: [RegisterName: Acceptor] = [:]
    private var liveCount: Int = 0
    private var claims: [RegisterName: Claim] = [:]
    private var unstored: [Record] = []

    package init(_ me: Keeper, records: [Record] = []) {
        self.me = me
        for record in records { apply(record) }
    }

    package var isEmpty: Bool { acceptors.isEmpty }
    /// Whether a directory has ever finished setting the registers up.
    package var wasSetUp: Bool { !keepers.isFirstGathering }
    /// The present epoch, if so many tombstones have piled up that a sweep pays.
    package var crowdedEpoch: UInt64? { acceptors.count - liveCount >= Register.maximumCount ? keepers.epoch : nil }
    /// What this keeper has voted for. That may be stale, or not decided.
    package var contents: RegisterContents {
        var contents = RegisterContents()
        contents.values = acceptors.compactMapValues { $0.vote?.value.value }
        contents.highestToken = acceptors.values.reduce(keepers.absentToken) { max($0, $1.vote?.value.token ?? 0) }
        return contents
    }

    package var allRecords: [Record] { [.keepers(keepers)] + acceptors.map(Record.register) }
    package mutating func takeRecords() -> [Record] { exchange(&unstored, with: []) }

    /// Takes what the host's directory says.
    package mutating func adopt(_ newer: RegisterKeepers) {
        if newer.epoch > keepers.epoch { change(.keepers(newer.keepingSweeps(of: keepers))) }
    }

    /// Takes what a gathering has found, or in epoch 0 what a backup has. Returns false once a later epoch is known.
    @discardableResult package mutating func install(_ contents: RegisterContents, epoch: UInt64) -> Bool {
        guard epoch == keepers.epoch, keepers.isGathering else { return false }
        // The tombstone without a name keeps the token where there is no register.
        for name in [[]] + contents.values.keys {
            let state = RegisterState(contents.values[name], token: contents.highestToken)
            change(.register(name, Self.acceptor(holding: state, epoch: epoch)))
        }
        return true
    }
    private static func acceptor(holding state: RegisterState, epoch: UInt64) -> Acceptor {
        var acceptor = Acceptor()
        _ = acceptor.accept(RegisterBallot(epoch: epoch, round: 0, salt: 0), state)
        return acceptor
    }

    /// - Parameter now: microseconds of a monotonic clock.
    package mutating func reply(to request: RegisterRequest, now: UInt64) -> RegisterReply {
        adopt(request.keepers)
        // ◆ A sweep relies on nothing more being decided in earlier epochs.
        let answer = request.keepers.epoch < keepers.epoch ? .newer(keepers) : answer(request, now: now)
        return RegisterReply(sender: me, call: request.call, number: request.number, answer: answer)
    }

    private mutating func answer(_ request: RegisterRequest, now: UInt64) -> RegisterReply.Answer {
        let name = request.name
        var acceptor = acceptors[name] ?? Acceptor()
        let hasRoom = acceptors[name] != nil || acceptors.count < Self.entriesMaximum || request.isOfSweep
        defer { if acceptor != acceptors[name] ?? Acceptor() { change(.register(name, acceptor)) } }
        switch request.question {
        case .query: return .vote(acceptor.vote)
        case .list(withValues: true) where request.keepers.oldestEpoch < keepers.oldestEpoch:
            return .sweptPage(
                page(from: name, withValues: true), oldestEpoch: keepers.oldestEpoch, absentToken: keepers.absentToken)
        case .list(let withValues): return .page(page(from: name, withValues: withValues))
        case .prepare(let ballot, let ticket, let hold):
            let isLater = claims[name].map { now < $0.until && ($0.ticket, $0.salt) < (ticket, ballot.salt) }
            guard hasRoom, isLater != true else { return .busy }
            // Even a ballot that is too low claims the register, or nearer sites would outbid each of its attempts.
            claims[name] = Claim(ticket: ticket, salt: ballot.salt, until: now + UInt64(hold))
            if let higher = acceptor.promise(ballot) { return .outbid(higher) }
            return .promise(acceptor.vote, isFull: !isLive(name) && isFull(now: now))
        case .accept(let ballot, let state):
            guard hasRoom else { return .busy }
            // A reader repeats the accept of a holder, which takes its next step only once this one is decided.
            if acceptor.vote?.ballot.continues(ballot) == true { return .accepted }
            if let higher = acceptor.accept(ballot, state) { return .outbid(higher) }
            if claims[name]?.salt == ballot.salt { claims[name] = nil }
            return .accepted
        }
    }

    private func isLive(_ name: RegisterName) -> Bool { acceptors[name]?.vote?.value.value != nil }
    /// The registers that are being created count too.
    private func isFull(now: UInt64) -> Bool {
        let room = Register.maximumCount - liveCount
        return claims.count > room && claims.count { now <= $1.until && !isLive($0) } > room
    }

    private func page(from first: RegisterName, withValues: Bool) -> RegisterPage {
        let names = acceptors.keys.filter { !$0.lexicographicallyPrecedes(first) }
            .sorted { $0.lexicographicallyPrecedes($1) }
        let count = withValues ? 16 : 64
        let entries = names.prefix(count).compactMap { name in
            acceptors[name]?.vote.map { vote in
                let value = vote.value.value.map { withValues ? $0 : [] }
                return RegisterPage.Entry(name: name, ballot: vote.ballot, token: vote.value.token, value: value)
            }
        }
        return RegisterPage(entries: entries, next: names.dropFirst(count).first)
    }

    private mutating func change(_ record: Record) {
        apply(record)
        unstored.append(record)
    }
    private mutating func apply(_ record: Record) {
        switch record {
        case .keepers(let newer):
            // Release 0.7.0 counted epochs from the start again after a lost directory. Its earlier votes rank below all later ones.
            if newer.epoch <= keepers.epoch {
                acceptors = acceptors.compactMapValues { $0.vote.map { Self.acceptor(holding: $0.value, epoch: 0) } }
            }
            (keepers, claims) = (newer, [:])
            // The epoch refuses all that the promises without a vote have refused.
            acceptors = acceptors.filter { $1.vote.map { $0.ballot.epoch >= newer.oldestEpoch } == true }
            liveCount = acceptors.keys.count(where: isLive)
        case .register(let name, let acceptor):
            liveCount += (acceptor.vote?.value.value == nil ? 0 : 1) - (isLive(name) ? 1 : 0)
            acceptors[name] = acceptor
        }
    }
}
