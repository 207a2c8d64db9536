// Which replica a client tries next. Pure.
import TriremeClientProtocol

/// It goes round the addresses of the settings and those of the members, and pauses after each round without success.
package struct Route {
    private static let pauseNanoseconds: UInt64 = 50_000_000
    private static let pausesMaximum: Int = 10

    private var seeds: [Endpoint]
    /// Ports that do not serve the client's shard, and can say where it is. They come last in a round, before what they have said.
    private let guides: [Endpoint]
    private var hints: [Endpoint] = []
    /// Orders the members differently in each client, so that the clients of a failed replica spread over the others.
    private let salt: UInt64
    private var members: [UInt32: Endpoint] = [:]
    package private(set) var all: [Endpoint] = []
    private var last: Endpoint?
    /// Since a replica has last served the client.
    private var failures: Int = 0
    private var errors: [Endpoint: TriremeError] = [:]
    private var pausesUntil: UInt64 = 0
    private var overloads: Int = 0
    private var wasWelcomed: Bool = false

    package init(seeds: [Endpoint], guides: [Endpoint] = [], salt: UInt64) {
        (self.seeds, self.guides, self.salt) = (seeds, guides.filter { !seeds.contains($0) }, salt)
        arrange()
    }

    /// How many addresses may serve the client.
    var replicaCount: Int { all.count - guides.count }

    package mutating func replace(seeds present: [Endpoint]) {
        guard !present.isEmpty, Set(present) != Set(seeds) else { return }
        (seeds, members, hints) = (present, [:], [])
        arrange()
    }

    /// A port that does not serve the shard has named its members. That host's file may be old, so the known members stay.
    package mutating func learn(hints listed: [MemberAddress]) {
        hints = listed.compactMap { Endpoint($0.address) }
        arrange()
    }

    /// A replica does not know the address of a member that it has not heard since its start, so the client keeps what it knew.
    package mutating func learn(_ listed: [MemberAddress]) {
        let known = members
        members = [:]
        for member in listed { members[member.id] = Endpoint(member.address) ?? known[member.id] }
        arrange()
    }

    private mutating func arrange() {
        func rank(_ id: UInt32) -> UInt64 { ((UInt64(id) ^ salt) &* 0x9E37_79B9_7F4A_7C15) &* (salt | 1) }
        var seen: Set<Endpoint> = []
        let ranked = members.sorted { rank($0.key) < rank($1.key) }.map(\.value)
        all = (seeds + ranked + guides + hints).filter { seen.insert($0).inserted }
        errors = errors.filter { seen.contains($0.key) }
    }

    /// `nil` during a pause.
    package mutating func next(now: UInt64) -> Endpoint? {
        guard now >= pausesUntil else { return nil }
        last = all[(last.flatMap(all.firstIndex).map { $0 + 1 } ?? 0) % all.count]
        return last
    }

    /// The client stays at an overloaded replica, which may be the nearest. After three refusals in a row, another one may do better.
    package mutating func noteOverload(wasAnswered: Bool) {
        overloads = wasAnswered ? 1 : overloads + 1
        guard !overloads.isMultiple(of: 3) else { return }
        last = last.flatMap(all.firstIndex).map { all[($0 + all.count - 1) % all.count] }
    }

    /// Whether to pass over a replica that is not ready. After a round without a ready one, any is better than none.
    package var isChoosy: Bool { failures + 1 < replicaCount }

    package mutating func noteWelcome() { wasWelcomed = true }
    package mutating func noteService() { if failures > 0 { (failures, errors) = (0, [:]) } }

    /// Notes why the last address has failed. Every code but `unavailable` says that another try would fail too.
    ///
    /// - Returns: the error for all requests, if going on is of no use.
    package mutating func fail(_ error: TriremeError, now: UInt64) -> TriremeError? {
        guard !error.isShardRemoval else { return error }
        if let last { errors[last] = error }
        failures += 1
        guard failures % all.count == 0 else { return nil }
        pausesUntil = now + Self.pauseNanoseconds * UInt64(min(failures / all.count, Self.pausesMaximum))
        let lasting = all.compactMap { address in
            errors[address].flatMap { $0.code == .unavailable ? nil : (address, $0) }
        }
        // A cluster that has let the client in before may only have an old file at one member.
        guard let (address, refusal) = lasting.first, !wasWelcomed || 2 * lasting.count > all.count else { return nil }
        return TriremeError(refusal.code, "\(address): \(refusal)")
    }

    /// Why each address has failed.
    package var report: String {
        let lines = all.compactMap { address in errors[address].map { "\(address): \($0)" } }
        return lines.isEmpty ? "\(last ?? all[0]) has not answered" : lines.joined(separator: "; ")
    }
}
