// The plans of all types that this process has used. Any thread reads and adds, without a lock.

import Synchronization

/// A hash table of lists that only grow. Two threads that meet a new type together may both compile it, which does no harm.
enum PlanCache {
    private struct Entry {
        let type: ObjectIdentifier
        /// A refusal is kept too, so that asking again takes no more memory.
        let outcome: Result<PlanPointer, WireError>
        var next: UnsafeMutablePointer<Entry>?
    }

    private nonisolated(unsafe) static let buckets = {
        let buckets = UnsafeMutablePointer<Atomic<UnsafeMutablePointer<Entry>?>>.allocate(capacity: 256)
        for index in 0..<256 { (buckets + index).initialize(to: Atomic(nil)) }
        return buckets
    }()

    /// Only a type that meets a newer one needs its grammar, so it is made on demand.
    private static let grammars: Mutex<[UInt: Grammar]> = Mutex([:])

    static func grammar(of plan: PlanPointer) -> Grammar {
        let key = UInt(bitPattern: plan)
        if let known = plan.pointee.additions ?? grammars.withLock({ $0[key] }) { return known }
        let grammar = Grammar(TypeLayout(of: plan), keepsRetired: true)
        grammars.withLock { $0[key] = grammar }
        return grammar
    }

    static func plan(of type: Any.Type) throws(WireError) -> PlanPointer {
        let identifier = ObjectIdentifier(type)
        let bucket = buckets + Int((UInt(bitPattern: identifier) &* 0x9E37_79B9_7F4A_7C15) >> 56)
        var next = bucket.pointee.load(ordering: .acquiring)
        while let entry = next {
            if entry.pointee.type == identifier { return try entry.pointee.outcome.get() }
            next = entry.pointee.next
        }
        let entry = UnsafeMutablePointer<Entry>.allocate(capacity: 1)
        let outcome = Result { () throws(WireError) in try PlanBuilder.plan(of: type) }
        entry.initialize(to: Entry(type: identifier, outcome: outcome))
        while true {
            let (isAdded, first) = bucket.pointee.compareExchange(
                expected: entry.pointee.next, desired: entry, ordering: .acquiringAndReleasing)
            if isAdded { return try outcome.get() }
            entry.pointee.next = first
        }
    }
}
