// A lane's reads through the public client. The thread of the lane's clients.
import CTrireme
import Trireme

/// It has a client of its own, because a read waits for the earlier commands of its client.
struct ClientReads: ~Copyable {
    /// Reads that are written, submitted and measured together.
    private static let together = 256
    private static let memoryBytes = 65_536
    /// So many fit into a client's queue, which therefore seldom refuses one.
    private static let outstandingMaximum = 12_288

    private let load: ReadLoad
    private var client: Client
    // Reads that are written and not submitted yet.
    private let memory = UnsafeMutableRawPointer.allocate(byteCount: Self.memoryBytes, alignment: 64)
    private var offset = 0
    private var left = 0

    init(_ load: ReadLoad, client: consuming Client) {
        self.load = load
        self.client = client
    }
    deinit { memory.deallocate() }

    /// Submits reads that are due. Returns whether there were any that the replica took.
    mutating func submit(now: UInt64, commands: UInt64) throws(TriremeError) -> Bool {
        if left == 0 {
            left = min(Self.together, load.queries.count(fitting: Self.memoryBytes))
            _ = load.queries.fill(memory, count: left)
            offset = 0
        }
        let count = min(left, load.due(now: now, commands: commands), Self.outstandingMaximum - load.outstanding)
        var taken = 0
        while taken < count {
            let length = Int(memory.loadUnaligned(fromByteOffset: offset, as: UInt32.self).littleEndian)
            do {
                try client.submitRead(
                    UnsafeRawBufferPointer(start: memory + offset + CommandLayout.headerBytes, count: length), tag: 0)
            } catch {
                guard error.code == .overloaded else { throw error }
                break
            }
            taken += 1
            offset += CommandLayout.footprint(length)
        }
        left -= taken
        load.noteSent(taken, now: now)
        return taken > 0
    }

    /// Takes the outcomes that have arrived. Returns whether there were any.
    mutating func collect() -> Bool {
        let load = load
        var answered = 0
        let taken = client.collect { _, outcome in
            guard case .reply(let answer) = outcome else { return }
            if answer.count != load.answerBytes { load.noteWrongAnswer() }
            answered += 1
        }
        guard taken > 0 else { return false }
        let now = trm_monotonic_nanoseconds()
        load.noteOutcomes(taken - answered, areAnswered: false, now: now)
        load.noteOutcomes(answered, areAnswered: true, now: now)
        return true
    }

    mutating func wait(nanoseconds: UInt64) throws(TriremeError) { try client.wait(atMost: .nanoseconds(nanoseconds)) }
}
