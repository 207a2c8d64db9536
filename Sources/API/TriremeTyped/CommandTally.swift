// Counts and times a partition's commands by their case. The thread that executes the partition.
import TriremeRequests
import TriremeSchema
import TriremeWire

/// A command costs one multiplication and one decrement. The tally times one command in about 50 µs of a case's work, and
/// assumes that the commands since the last sample took as long.
@usableFromInline package final class CommandTally {
    @usableFromInline package struct Row {
        /// Counts down to the next sample.
        @usableFromInline var left: UInt32 = 1
        /// How many commands that sample stands for.
        var gap: UInt32 = 1
        /// Commands that have begun, up to the last sample.
        var begun: UInt64 = 0
        /// Commands that began, and that a locked key or the service then refused.
        var turnedAway: UInt64 = 0
        var refused: UInt64 = 0
        var nanoseconds: UInt64 = 0
    }

    /// The name for bytes that begin with no case of this program.
    package static let unknownName: String = "(unknown)"
    private static let workNanoseconds: UInt64 = 50_000
    private static let gapMaximum: UInt64 = 4_096

    /// By ``place(of:)``, which differs for all cases.
    @usableFromInline let rows: UnsafeMutablePointer<Row>
    @usableFromInline let multiplier: UInt32
    @usableFromInline let shift: UInt64
    /// By a case's code. A command that is no enum has the one case `nil`.
    private let names: [UInt32?: String]
    private var unknown: UInt64 = 0
    private let clock: () -> UInt64
    /// What two readings of the clock in a row differ by.
    private let clockNanoseconds: UInt64

    package init(_ command: TypeLayout, clock: @escaping () -> UInt64 = monotonicNanoseconds) {
        let root: TypeLayout.Node = command.nodes[command.root]
        let cases: [TypeLayout.Member] = root.kind == TypeLayout.Kind.enumeration.rawValue ? root.members : []
        names = cases.isEmpty ? [nil: "command"] : Dictionary(uniqueKeysWithValues: cases.map { ($0.code, $0.name) })
        (multiplier, shift) = Self.separating(cases.map(\.code))
        rows = .allocate(capacity: 1 << (32 - shift))
        rows.initialize(repeating: Row(), count: 1 << (32 - shift))
        self.clock = clock
        clockNanoseconds = (0..<8).map { _ in 0 &- clock() &+ clock() }.min() ?? 0
    }
    deinit { rows.deallocate() }

    /// The smallest table that a few tries find, in which no two codes share a row.
    private static func separating(_ codes: [UInt32]) -> (multiplier: UInt32, shift: UInt64) {
        for bits in UInt64(0)..<32 where 1 << bits >= codes.count {
            for attempt in UInt32(0)..<64 {
                let multiplier: UInt32 = 0x9E37_79B1 &* (2 * attempt + 1)
                let places: Set<UInt64> = Set(codes.map { UInt64($0 &* multiplier) >> (32 - bits) })
                if places.count == codes.count { return (multiplier, 32 - bits) }
            }
        }
        preconditionFailure("two cases of a command have one code")
    }

    /// The first four bytes, which are the case of an enum.
    @inlinable @inline(__always) package static func code(of command: UnsafeRawBufferPointer) -> UInt32 {
        command.count < 4
            ? 0 : UInt32(littleEndian: command.baseAddress.unsafelyUnwrapped.loadUnaligned(as: UInt32.self))
    }
    @inlinable @inline(__always) func place(of code: UInt32) -> Int {
        Int(truncatingIfNeeded: UInt64(code &* multiplier) &>> shift)
    }

    /// Counts a command that has decoded. If it returns a time, pass that to ``end(_:since:)`` after the command.
    @inlinable @inline(__always) package func begin(_ code: UInt32) -> UInt64? {
        let row: UnsafeMutablePointer<Row> = rows + place(of: code)
        row.pointee.left &-= 1
        return row.pointee.left == 0 ? now() : nil
    }
    @usableFromInline @inline(never) func now() -> UInt64 { clock() }

    @usableFromInline @inline(never) package func end(_ code: UInt32, since: UInt64) {
        let elapsed: UInt64 = max(clock() &- since, clockNanoseconds) - clockNanoseconds
        let row: UnsafeMutablePointer<Row> = rows + place(of: code)
        let gap: UInt64 = UInt64(row.pointee.gap)
        row.pointee.begun &+= gap
        row.pointee.nanoseconds &+= elapsed &* gap
        // The gap only doubles, so one quick command does not hide the slow ones of a rare case.
        let next: UInt32 = UInt32(max(1, min(Self.workNanoseconds / max(1, elapsed), 2 * gap, Self.gapMaximum)))
        (row.pointee.gap, row.pointee.left) = (next, next)
    }

    /// A command that was not executed.
    ///
    /// - Parameter hasBegun: whether ``begin(_:)`` has counted it.
    @usableFromInline @inline(never) package func refuse(_ code: UInt32, hasBegun: Bool) {
        guard names[nil] != nil || names[code] != nil else {
            unknown &+= 1
            return
        }
        rows[place(of: code)].refused &+= 1
        if hasBegun { rows[place(of: code)].turnedAway &+= 1 }
    }

    package var cases: [String: ServiceFigures.Case] {
        var cases: [String: ServiceFigures.Case] = [:]
        for (code, name) in names {
            let row: Row = rows[place(of: code ?? 0)]
            cases[name] = ServiceFigures.Case(
                executed: row.begun &+ UInt64(row.gap - row.left) &- row.turnedAway, refused: row.refused,
                nanoseconds: row.nanoseconds)
        }
        if unknown > 0 { cases[Self.unknownName] = ServiceFigures.Case(executed: 0, refused: unknown, nanoseconds: 0) }
        return cases
    }
}
