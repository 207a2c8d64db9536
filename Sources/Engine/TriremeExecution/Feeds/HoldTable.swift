// The holds of a cluster (PROTOCOL §17). Replicated state, which changes when a batch has finished. The reactor's thread.
import TriremeConfiguration
import TriremeRuntime
import TriremeStateMachine

/// Keeps the entries after a place, up to a number of bytes.
package struct Hold: Equatable, Sendable {
    package static var nameBytesMaximum: Int { 64 }
    package static var countMaximum: Int { 64 }

    package var name: [UInt8]
    package var kind: FeedKind
    package var place: FeedPlace
    package var boundBytes: Int

    package init(name: [UInt8], kind: FeedKind, place: FeedPlace, boundBytes: Int) {
        self.name = name
        self.kind = kind
        self.place = place
        self.boundBytes = boundBytes
    }

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(UInt32(kind == .events ? 0 : 1))
        try place.write(to: &writer)
        try writer.write(UInt64(boundBytes))
        try writer.write(name)
    }
    init(from reader: inout SnapshotReader) throws(SnapshotError) {
        let code: UInt32 = try reader.read()
        kind = code == 0 ? .events : .commands
        place = try FeedPlace(from: &reader)
        boundBytes = Int(clamping: try reader.read(UInt64.self))
        name = try reader.read([UInt8].self)
        guard code <= 1, (1...Self.nameBytesMaximum).contains(name.count) else {
            throw .malformed("a hold has the kind \(code) and a name of \(name.count) bytes")
        }
    }
}

/// A command for the table of holds: the operation (4 bytes), and a ``Hold``. It is longer than a `SessionControl`.
package struct HoldControl: Equatable, Sendable {
    package enum Operation: UInt32, Sendable {
        case make = 16
        case advance, release, nothing
    }
    /// The first four bytes of the reply. The place of the hold follows.
    package enum Outcome: UInt32, Sendable { case done, tooMany, otherKind, unknown }
    package struct Reply: Sendable {
        package let outcome: Outcome
        package let place: FeedPlace

        init(_ outcome: Outcome, _ place: FeedPlace = .start) { (self.outcome, self.place) = (outcome, place) }
        package init?(_ bytes: [UInt8]) {
            var reader = SnapshotReader(bytes)
            guard let outcome = (try? reader.read(UInt32.self)).flatMap(Outcome.init),
                let place = try? FeedPlace(from: &reader)
            else { return nil }
            self.init(outcome, place)
        }
        /// With its length in front, as replies are in a buffer.
        func withBytes(_ body: (UnsafeRawBufferPointer) -> Void) {
            withUnsafeBytes(of: (UInt32(20), outcome.rawValue, place), body)
        }
    }

    package var operation: Operation
    package var hold: Hold

    /// Changes nothing. Its reply shows that the replica has executed all that came before.
    package static var nothing: Self { Self(.nothing, Hold(name: [0], kind: .events, place: .start, boundBytes: 0)) }

    package init(_ operation: Operation, _ hold: Hold) { (self.operation, self.hold) = (operation, hold) }
    init?(_ bytes: UnsafeRawBufferPointer) {
        var reader = SnapshotReader(bytes)
        guard let operation = (try? reader.read(UInt32.self)).flatMap(Operation.init),
            let hold = try? Hold(from: &reader)
        else { return nil }
        self.init(operation, hold)
    }
    package var bytes: [UInt8] {
        var writer = SnapshotWriter(capacity: 1)
        // A writer throws only beyond terabytes.
        try? writer.write(operation.rawValue)
        try? hold.write(to: &writer)
        return writer.bytes
    }
}

final class HoldTable {
    /// In the order of their making.
    private(set) var all: [Hold] = []
    /// Names of holds that have lost entries at this replica, and have not advanced beyond that since.
    private var overrun: [[UInt8]: FeedPlace] = [:]
    private let tell: @Sendable (LogLine) -> Void

    init(tell: @escaping @Sendable (LogLine) -> Void) { self.tell = tell }

    func hasAny(of kind: FeedKind) -> Bool { all.contains { $0.kind == kind } }

    /// The outcome depends on the table alone, and not on what this replica keeps ◆.
    func apply(_ control: HoldControl) -> HoldControl.Reply {
        guard control.operation != .nothing else { return .init(.done) }
        let hold = control.hold
        guard let found = all.firstIndex(where: { $0.name == hold.name }) else {
            guard control.operation == .make else { return .init(control.operation == .release ? .done : .unknown) }
            guard all.count < Hold.countMaximum else { return .init(.tooMany) }
            all.append(hold)
            return .init(.done, hold.place)
        }
        guard all[found].kind == hold.kind else { return .init(.otherKind) }
        guard control.operation != .release else {
            overrun[hold.name] = nil
            return .init(.done, all.remove(at: found).place)
        }
        if control.operation == .make { all[found].boundBytes = hold.boundBytes }
        all[found].place = max(all[found].place, hold.place)
        if let lost = overrun[hold.name], all[found].place >= lost { overrun[hold.name] = nil }
        return .init(.done, all[found].place)
    }

    /// Whether a journal may drop its entries through a place. If so, the log warns of each hold that loses some for the first time.
    ///
    /// - Parameter bytes: of the entries after that place.
    func letGo(of kind: FeedKind, through place: FeedPlace, leavingBytes bytes: Int) -> Bool {
        if all.contains(where: { $0.kind == kind && $0.place < place && bytes < $0.boundBytes }) { return false }
        for hold in all where hold.kind == kind && hold.place < place {
            guard overrun.updateValue(place, forKey: hold.name) == nil else { continue }
            let name = String(decoding: hold.name, as: UTF8.self).debugDescription
            tell(
                .warning(
                    "feeds: more than \(hold.boundBytes) bytes of \(kind) follow the hold \(name), so the oldest are dropped and its consumer "
                        + "gets the error trimmed: advance the hold, raise its bound, or release it"))
        }
        return true
    }

    func replace(by holds: [Hold]) {
        all = holds
        overrun = overrun.filter { name, lost in holds.contains { $0.name == name && $0.place < lost } }
    }
}
