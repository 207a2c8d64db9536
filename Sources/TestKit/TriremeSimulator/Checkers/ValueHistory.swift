// Linearizability of what real clients saw (Tests/EndToEnd): replies name no place in the order there, and the histories are too
// long for ``LinearizabilitySearch``. Values that are made once take the place of both.

/// What clients saw of one register, each of whose values was written once, or of one counter. Both begin with 0.
///
/// In any order that explains the calls, those of one value stand together: the one that made it, then those that read it. So
/// only these groups need an order, and there is none just where two of them have each a call that had ended before one of the
/// other's began: any longer circle has such a pair in it (Gibbons and Korach, Testing Shared Memories, 1997).
package struct ValueHistory: Sendable {
    package enum Kind: Sendable { case register, counter }

    private struct Group {
        var value: UInt64
        /// When the call began that made the value; `nil` where nobody was told of it.
        var madeAt: UInt64?
        var firstReadEnd = UInt64.max
        var firstEnd = UInt64.max
        var lastBegin: UInt64 = 0
    }
    private let kind: Kind
    private var groups: [UInt64: Group] = [0: Group(value: 0, madeAt: 0, firstEnd: 0)]
    private var madeTwice: UInt64?
    private var unknownIncrements: UInt64 = 0

    package init(_ kind: Kind) { self.kind = kind }

    /// A call wrote this value, or counted up to it. Times are of one monotonic clock.
    ///
    /// - Parameter ended: `nil` where a write's outcome is unknown.
    package mutating func made(_ value: UInt64, begun: UInt64, ended: UInt64?) {
        if groups[value]?.madeAt != nil { madeTwice = value }
        groups[value, default: Group(value: value)].madeAt = begun
        add(value, begun, ended ?? .max)
    }
    /// An increment whose outcome, and so whose value, is unknown.
    package mutating func incrementedPerhaps() { unknownIncrements += 1 }
    package mutating func read(_ value: UInt64, begun: UInt64, ended: UInt64) {
        add(value, begun, ended)
        groups[value]!.firstReadEnd = min(groups[value]!.firstReadEnd, ended)
    }
    private mutating func add(_ value: UInt64, _ begun: UInt64, _ ended: UInt64) {
        var group = groups[value] ?? Group(value: value)
        group.firstEnd = min(group.firstEnd, ended)
        group.lastBegin = max(group.lastBegin, begun)
        groups[value] = group
    }

    /// Why no order explains all calls; `nil` where one does. O(n log n).
    package var contradiction: String? {
        if let madeTwice { return "\(madeTwice) was made twice" }
        // A write that was never answered nor read may never have happened.
        var known = groups.values.filter { $0.firstEnd < .max }
        for group in known {
            if group.madeAt == nil, kind == .register { return "\(group.value) was read, and nobody wrote it" }
            if group.firstReadEnd < group.madeAt ?? 0 { return "\(group.value) was read before it was made" }
        }
        if kind == .counter {
            let highest = known.map(\.value).max()!
            let increments = UInt64(known.count { $0.madeAt != nil }) - 1
            guard highest <= increments + unknownIncrements else {
                return "\(highest) was reached by \(increments) increments, and \(unknownIncrements) of unknown outcome"
            }
        }
        known.sort { kind == .counter ? $0.value < $1.value : $0.firstEnd < $1.firstEnd }
        // Of those before, the one whose calls began last: if any contradicts the next, it does.
        var last = known[0]
        for next in known.dropFirst() {
            if next.firstEnd < last.lastBegin, kind == .counter || last.firstEnd < next.lastBegin {
                return "\(next.value) was there before \(last.value) was gone, and \(last.value) after it"
            }
            if next.lastBegin > last.lastBegin { last = next }
        }
        return nil
    }
}
