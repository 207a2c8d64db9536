// Loads the entries of many keys from memory at once.

/// A prefetch that misses the TLB holds the CPU up like a load. So only the waits of nearby instructions overlap, and each step of all lookups
/// gets a short loop of its own.
@usableFromInline package struct PrefetchQueue: ~Copyable {
    private static var capacity: Int { 64 }

    private struct Lookup {
        let pages: UnsafeMutablePointer<EntryPages>
        let geometry: EntryPages.Geometry
        let tag: UInt32
        /// The index's leaf, and later the entry's page.
        var row: RawRow?
        var homes: UInt32 = 0
        var shift: UInt32 = 0
        var number: Int = 0
    }

    private let lookups: UnsafeMutablePointer<Lookup> = .allocate(capacity: PrefetchQueue.capacity)
    package private(set) var count: Int = 0
    /// Keeps the tables of the lookups alive and unchanged, since a hook may also name a temporary table.
    private var owners: [AnyObject] = []
    @usableFromInline package var isDeclined: Bool = false

    package init() {}
    deinit { lookups.deallocate() }

    /// - Parameter owner: a ``TableStore``'s row with its ``EntryPages``.
    @usableFromInline mutating func add(_ tag: UInt32, in owner: RawRow, _ geometry: EntryPages.Geometry) {
        if count == Self.capacity { run() }
        let pages = owner.elements(EntryPages.self)
        var earlier = count &- 1
        while earlier >= 0, lookups[earlier].pages != pages { earlier &-= 1 }
        if earlier < 0 { owners.append(Unmanaged<AnyObject>.fromOpaque(owner.address).takeUnretainedValue()) }
        (lookups + count).initialize(to: Lookup(pages: pages, geometry: geometry, tag: tag))
        count &+= 1
    }

    /// Call it before any of the tables changes, or that table would copy its rows.
    @usableFromInline package mutating func run() {
        let (lookups, count) = (lookups, exchange(&count, with: 0))
        @inline(__always) func forEach(_ step: (inout Lookup) -> Void) {
            for index in 0..<count { step(&lookups[index]) }
        }
        forEach { ($0.row, $0.homes, $0.shift) = $0.pages.pointee.index.reader.leaf(for: $0.tag) }
        forEach { if let leaf = $0.row { TagIndex.prefetch($0.tag, in: leaf, shift: $0.shift, homes: $0.homes) } }
        forEach {
            guard let leaf = $0.row else { return }
            let number = TagIndex.value(for: $0.tag, in: leaf, shift: $0.shift, homes: $0.homes)
            $0.number = Int(number ?? EntryPages.inTree)
        }
        forEach {
            guard $0.row != nil, $0.number < EntryPages.inTree else { return }
            $0.row = $0.pages.pointee.directory.reader[$0.number &>> $0.geometry.shift]
        }
        forEach {
            guard let row = $0.row else { return }
            // For a missing key this is the leaf, which its insertion will change.
            row.prefetchHeader()
            if $0.number < EntryPages.inTree { $0.geometry.prefetch($0.number, in: row) }
        }
        owners.removeAll(keepingCapacity: true)
    }
}
