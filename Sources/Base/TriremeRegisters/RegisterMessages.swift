// What hosts tell each other about registers, and what a keeper stores (PROTOCOL §23). Other releases read these: only add cases.
import TriremeWire

package typealias RegisterName = [UInt8]
package typealias RegisterVote = PaxosVote<RegisterBallot, RegisterState>

package struct RegisterBallot: Sendable, Comparable {
    let epoch: UInt64
    let round: UInt64
    /// Random, so that no two proposers share a ballot, across restarts too ◆.
    let salt: UInt64
    /// A proposer whose value is decided goes on with the next step. No ballot lies in between, so it needs no new promises.
    var step: UInt64 = 0

    package static func < (a: Self, b: Self) -> Bool {
        (a.epoch, a.round, a.salt, a.step) < (b.epoch, b.round, b.salt, b.step)
    }
    /// Whether this is that ballot, or a later step of it.
    func continues(_ other: Self) -> Bool {
        (epoch, round, salt) == (other.epoch, other.round, other.salt) && self >= other
    }
}

/// A register, and the last changes that have led to it.
package struct RegisterState: Sendable, Equatable {
    struct Change: Sendable, Equatable {
        let proposer: UInt64
        let id: UInt64
        let token: UInt64
    }
    private static let changesMaximum: Int = 16

    /// `nil` in a tombstone.
    private(set) var value: [UInt8]?
    private(set) var token: UInt64
    /// The last one of each proposer. A proposer whose value others have completed finds its change here ◆.
    private(set) var changes: [Change] = []
    /// ``changes`` may have forgotten a change with this token or a lower one.
    private(set) var horizon: UInt64

    init(_ value: [UInt8]?, token: UInt64) { (self.value, self.token, horizon) = (value, token, token) }

    var hasForgottenChanges: Bool { changes.count == Self.changesMaximum }
    var register: Register? { value.map { Register(value: $0, token: token) } }

    mutating func set(_ value: [UInt8]?, proposer: UInt64, id: UInt64) {
        (self.value, token) = (value, token &+ 1)
        changes = changes.filter { $0.proposer != proposer } + [Change(proposer: proposer, id: id, token: token)]
        if changes.count > Self.changesMaximum { horizon = changes.removeFirst().token }
    }
}

package struct RegisterRequest: Sendable {
    enum Question: Sendable {
        case query
        /// - Parameters:
        ///   - ticket: lower for a change that has waited longer.
        ///   - holdMicroseconds: for so long the keeper turns later tickets away.
        case prepare(RegisterBallot, ticket: UInt64, holdMicroseconds: UInt32)
        case accept(RegisterBallot, RegisterState)
        /// For the next registers from the request's name on.
        case list(withValues: Bool)
    }
    package let sender: Int
    let call: UInt64
    /// Counts the questions of one call.
    let number: UInt32
    let keepers: RegisterKeepers
    let name: RegisterName
    /// A full keeper still takes these, since only a sweep makes room.
    let isOfSweep: Bool
    let question: Question
}

package struct RegisterReply: Sendable {
    enum Answer: Sendable {
        case vote(RegisterVote?)
        /// - Parameter isFull: the keeper has no room for one more register.
        case promise(RegisterVote?, isFull: Bool)
        case accepted
        case outbid(RegisterBallot)
        /// Ask again soon.
        case busy
        case page(RegisterPage)
        case newer(RegisterKeepers)
        /// For a gatherer whose directory has missed a sweep, with what that sweep has left behind.
        case sweptPage(RegisterPage, oldestEpoch: UInt64, absentToken: UInt64)
    }
    let sender: Keeper
    let call: UInt64
    let number: UInt32
    let answer: Answer
}

struct RegisterPage: Sendable {
    struct Entry: Sendable {
        let name: RegisterName
        let ballot: RegisterBallot
        let token: UInt64
        /// `nil` for a tombstone, and empty where the question was without values.
        let value: [UInt8]?
    }
    let entries: [Entry]
    /// Where the next page begins; `nil` after the last one.
    let next: RegisterName?
}

/// All registers, as a backup has them and a recovery finds them. Its fields never change.
package struct RegisterContents: Sendable, Equatable {
    /// In a backup: the ID of the cluster.
    package var cluster: String = ""
    package var values: [RegisterName: [UInt8]] = [:]
    /// Of deleted registers too.
    package var highestToken: UInt64 = 0

    package init() {}
    package init?(bytes: [UInt8]) {
        guard let contents = try? Wire<Self>().decode(bytes) else { return nil }
        self = contents
    }
    package var bytes: [UInt8] { (try? Wire<Self>())?.encode(self) ?? [] }

    /// The lost keepers, or the cluster of a backup, may have given higher tokens. Those stay below the time in microseconds,
    /// since each change adds only 1 ◆.
    package mutating func raiseTokens(wallClock: UInt64) {
        highestToken = wallClock > highestToken ? wallClock : highestToken &+ 1 << 32
    }
}
