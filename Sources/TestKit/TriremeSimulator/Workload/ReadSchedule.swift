// When the clients of one incarnation read, and what. The simulator's thread, between two turns of the replica.
import TriremeCore

struct ReadSchedule {
    /// The last read is repeated so often while it is refused.
    private static let retryNanoseconds: UInt64 = 5_000_000
    /// No new read comes to a client that has so many outstanding.
    private static let backlog = 100

    private let load: ReadLoad
    private let book: ReadBook
    private var random: CoreRandom
    /// By the replica's clock.
    private(set) var nextArrival: UInt64
    private(set) var retryAt = UInt64.max

    init(_ load: ReadLoad, book: ReadBook, random: CoreRandom, now: UInt64) {
        self.load = load
        self.book = book
        self.random = random
        nextArrival = now
    }

    /// Whether this turn's reads are submitted before its commands.
    mutating func goesFirst() -> Bool { random.below(2) == 0 }

    mutating func skip(_ nanoseconds: UInt64) { nextArrival += nanoseconds }

    /// Submits the reads that have come by `now`. Half of them go to the client that only reads.
    mutating func submit(now: UInt64, isPaused: Bool, reader: SimulatedClient, writers: [SimulatedClient]) {
        while nextArrival <= now {
            nextArrival += 1 + random.tailed(load.intervalNanoseconds)
            guard !isPaused else { continue }
            let client = random.below(2) == 0 ? reader : random.pick(writers)
            let count = random.below(16) == 0 ? random.between(2, 80) : 1
            var strength = drawStrength()
            for _ in 0..<count where client.outstandingReads < Self.backlog {
                client.read(strength, leaseMicroseconds: random.below(3) == 0 ? load.leaseMicroseconds : 0)
                if random.below(8) == 0 { strength = drawStrength() }
            }
        }
    }
    /// Whether a client does several things before the reactor looks again, as a quick thread does.
    mutating func isQuick() -> Bool { random.below(8) == 0 }
    mutating func submitOne(to client: SimulatedClient) {
        if client.outstandingReads < Self.backlog { client.read(drawStrength(), leaseMicroseconds: 0) }
    }
    private mutating func drawStrength() -> ReadBook.Strength {
        switch random.below(64) {
        case 0: .beyond
        case ..<16: .local
        case ..<32: .atLeast(book.latest)
        default: .linearizable
        }
    }

    /// From now on `reader` reads until it is answered. Returns whether that is news.
    mutating func beginLastRead() -> Bool {
        guard retryAt == .max else { return false }
        retryAt = 0
        return true
    }
    mutating func submitLastRead(now: UInt64, reader: SimulatedClient) {
        guard retryAt <= now else { return }
        retryAt = now + Self.retryNanoseconds
        if reader.outstandingReads == 0 { reader.readLast() }
    }
}
