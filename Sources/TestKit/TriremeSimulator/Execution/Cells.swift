// The state that plain commands change: a few registers, and for each a hash over all that has touched it. So a digest tells whether the
// order was right. The state machine has one such value for each partition, and the checkers have one that they execute in order.
import TriremeStateMachine

struct Cells {
    /// The cell that a command or a query is about. One in eight touches another cell too, and so several partitions.
    struct Reach {
        let cell: Int
        let other: Int?

        init(_ number: UInt64) {
            cell = Registers.meaning(of: number).register
            let word: UInt64 = mixed(0xCE11, number)
            other = word & 7 == 0 ? Int((word >> 8) % UInt64(Registers.count)) : nil
        }
    }

    private var registers: Registers = Registers()
    private(set) var trails: [UInt64] = Array(repeating: 0, count: Registers.count)
    /// A part of the state that no command explains. Snapshots carry it, and only the digest shows it.
    var isChanged: Bool = false

    /// All that a command's effect depends on beside its number. A later version does something else.
    static func stamp(slot: UInt64, timestamp: UInt64, version: Int) -> UInt64 {
        mixed(slot &* 31 &+ timestamp, UInt64(version))
    }

    /// Returns the command's output. The caller passes its trail on to the other cell, if it has one.
    mutating func execute(_ command: UInt64, in cell: Int, stamp: UInt64) -> UInt64 {
        touch(cell, with: command &+ stamp)
        return registers.execute(command)
    }
    mutating func touch(_ cell: Int, with word: UInt64) { trails[cell] = mixed(trails[cell] &+ 1, word) }

    /// Where one value has all cells.
    mutating func execute(_ command: UInt64, stamp: UInt64) -> UInt64 {
        let reach = Reach(command)
        defer { if let other = reach.other { touch(other, with: trails[reach.cell]) } }
        return execute(command, in: reach.cell, stamp: stamp)
    }
    /// What a query sees.
    static func view(_ reach: Reach, trail: (Int) -> UInt64) -> UInt64 {
        trail(reach.cell) &+ 31 &* (reach.other.map(trail) ?? 0)
    }

    /// A sum, so that several partitions have the digest of one.
    var digest: UInt64 {
        var sum: UInt64 = isChanged ? 1 << 63 : 0
        for cell in 0..<Registers.count where trails[cell] != 0 { sum &+= mixed(trails[cell], registers.values[cell]) }
        return sum
    }

    func write(to writer: inout SnapshotWriter) throws {
        for word in registers.values + trails + [isChanged ? 1 : 0] { try writer.write(word) }
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        for cell in 0..<Registers.count { registers.values[cell] = try reader.read() }
        for cell in 0..<Registers.count { trails[cell] = try reader.read() }
        isChanged = try reader.read() != UInt64(0)
    }
}
