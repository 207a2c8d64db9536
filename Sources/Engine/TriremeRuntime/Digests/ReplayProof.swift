// Whether executing the log again has led to the state that clients saw before (PROTOCOL §5, proving a replay). Pure.
import TriremeCore
import TriremeStorage

/// The last mark decides. Earlier ones only narrow down where a difference began, so a replay computes no digest for them.
package struct ReplayProof {
    /// By rising slot. Empty once nothing is left to prove.
    private var marks: [StateMark] = []
    private var writer: Generation = .zero
    private var found: Comparison = Comparison()

    package init() {}

    /// The slot whose digest ends the proof; `nil` where there is nothing to prove.
    package var lastSlot: UInt64? { marks.last?.slot }
    /// The last mark of a replay that the operator has accepted.
    package private(set) var acceptedSlot: UInt64?
    /// A start repeats it in its own records, since the log may give up the earlier ones meanwhile ◆.
    package var lastMark: StateMark { marks.last ?? .void }

    /// Takes the log's marks in their order. A mark takes back those of later slots. A start that does not begin with the last mark has
    /// waived its proof, so it takes back all ◆.
    package mutating func take(_ mark: StateMark, writer: Generation) {
        if exchange(&self.writer, with: writer) != writer, mark != marks.last { marks = [] }
        while let last = marks.last, last.slot >= mark.slot { marks.removeLast() }
        if mark != .void { marks.append(mark) }
    }

    /// Nothing through this slot has to be proved: a snapshot has its state, or the operator accepts any.
    package mutating func waive(through slot: UInt64) {
        if lastSlot ?? 0 <= slot { marks = [] }
    }

    /// The same on the operator's word.
    package mutating func accept(through slot: UInt64) {
        guard let lastSlot, lastSlot <= slot else { return }
        (marks, acceptedSlot) = ([], lastSlot)
    }

    /// The replay ends at this slot.
    mutating func drop(after slot: UInt64) { marks.removeAll { $0.slot > slot } }

    /// Compares the state that the replay has reached after a slot.
    ///
    /// - Throws: where that is the last mark's slot, and the state or the events differ.
    package mutating func check(_ replayed: StateMark) throws(EngineFailure) {
        guard let last = marks.last else { return }
        precondition(replayed.slot <= last.slot, "execution has passed the last mark before its proof")
        let logged: StateMark = mark(from: replayed.slot)
        guard logged.slot == replayed.slot else { return }
        // The sums begin at different slots where a later snapshot has not become durable.
        let hasOtherEvents: Bool = logged.eventsAfter == replayed.eventsAfter && logged.events != replayed.events
        if logged.digest == replayed.digest, !hasOtherEvents {
            found = Comparison(lastEqualSlot: logged.slot)
        } else if !found.differs {
            found.firstUnequalSlot = logged.slot
        }
        guard logged == last else { return }
        guard found.differs else {
            marks = []
            return
        }
        throw EngineFailure(refusal(of: logged.digest == replayed.digest ? "other events" : "another state", last.slot))
    }

    /// The first one of this slot or a later one.
    private func mark(from slot: UInt64) -> StateMark {
        var range: Range<Int> = marks.indices.dropLast()
        while !range.isEmpty {
            let middle: Int = range.lowerBound + range.count / 2
            range = marks[middle].slot < slot ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return marks[range.lowerBound]
    }

    private func refusal(of outcome: String, _ lastSlot: UInt64) -> Sentence {
        let equal: String = found.lastEqualSlot > 0 ? "last equal after slot \(found.lastEqualSlot), " : ""
        return
            "the replay of the log gives \(outcome) than clients saw before (\(equal)first unequal after slot \(found.firstUnequalSlot)), so the code or "
            + "the initial state has changed, or the state was wrong before; nothing is lost: start the former program, and give the change a "
            + "new version, or accept the new results with \(.setting("acceptsReplayThroughSlot")) set to \(lastSlot)"
    }
}
