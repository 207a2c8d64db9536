// From names to the fields of one large hash: sorted buckets, which grow and shrink a few at a time.
import Glibc

/// Owns fields, and keeps them in the order of their ranks and names.
///
/// The upper bits of a rank choose the bucket. So the order depends on the names alone, and not on the number of buckets or on what
/// happened before. A resize moves a few buckets with each insertion or removal, so none of them takes long.
struct KeyValueFieldIndex: ~Copyable {
    private struct Buckets {
        let links: KeyValueField.Link
        let bits: Int

        init(bits: Int) {
            guard let memory = calloc(1 << bits, MemoryLayout<KeyValueField?>.stride) else {
                fatalError("no memory for the index of a hash")
            }
            links = memory.bindMemory(to: KeyValueField?.self, capacity: 1 << bits)
            self.bits = bits
        }
        /// The bucket of a rank, and the first rank after that bucket.
        func bucket(_ rank: UInt64) -> (link: KeyValueField.Link, end: UInt64) {
            let shift = UInt64(KeyValueField.rankBits - bits)
            return (links + Int(rank &>> shift), (rank &>> shift + 1) &<< shift)
        }
    }
    private static var rankEnd: UInt64 { 1 << KeyValueField.rankBits }
    private static var bitsMinimum: Int { 4 }

    private var buckets = Buckets(bits: Self.bitsMinimum)
    /// During a resize, ranks below ``movedEnd`` are in these buckets.
    private var resized: Buckets?
    private var movedEnd: UInt64 = 0
    /// ``release(_:)`` has freed the ranks below this one.
    private var releasedEnd: UInt64 = 0
    private(set) var count = 0
    let memory: KeyValueFieldMemory

    init(in memory: KeyValueFieldMemory) { self.memory = memory }
    deinit {
        var rank = releasedEnd
        while rank < Self.rankEnd { rank = freeBucket(rank).end }
        free(buckets.links)
        free(resized?.links)
    }

    private func bucket(_ rank: UInt64) -> (link: KeyValueField.Link, end: UInt64) {
        guard rank < movedEnd, let resized else { return buckets.bucket(rank) }
        let (link, end) = resized.bucket(rank)
        return (link, min(end, movedEnd))
    }

    /// The link where a name is, or would be inserted. Valid until the next insertion or removal.
    struct Place {
        fileprivate let link: KeyValueField.Link
        let field: KeyValueField?
    }
    func find(_ name: UnsafeRawBufferPointer, rank: UInt64) -> Place { Self.find(name, rank, from: bucket(rank).link) }

    private static func find(_ name: UnsafeRawBufferPointer, _ rank: UInt64, from first: KeyValueField.Link) -> Place {
        var link = first
        while let field = link.pointee, field.rank <= rank {
            if field.rank == rank {
                if bytesAreEqual(field.name, name) { return Place(link: link, field: field) }
                if name.lexicographicallyPrecedes(field.name) { break }
            }
            link = field.next
        }
        return Place(link: link, field: nil)
    }

    /// Takes a field over. Frees the one that had its name.
    mutating func put(_ field: KeyValueField, at place: Place) {
        field.next.pointee = (place.field?.next ?? place.link).pointee
        place.link.pointee = field
        if let old = place.field { return old.deallocate(in: memory) }
        count += 1
        resizeSome()
    }
    mutating func remove(at place: Place) {
        guard let field = place.field else { preconditionFailure("no field to remove") }
        place.link.pointee = field.next.pointee
        field.deallocate(in: memory)
        count -= 1
        resizeSome()
    }

    /// A resize ends before the count calls for the next one.
    private mutating func resizeSome() {
        if resized == nil {
            if count > 1 << buckets.bits {
                resized = Buckets(bits: buckets.bits + 1)
            } else if count * 8 < 1 << buckets.bits, buckets.bits - 2 >= Self.bitsMinimum {
                resized = Buckets(bits: buckets.bits - 2)
            }
        }
        guard let target = resized else { return }
        for _ in 0..<(target.bits > buckets.bits ? 2 : 32) where movedEnd < Self.rankEnd {
            let (link, end) = buckets.bucket(movedEnd)
            while let field = link.pointee {
                link.pointee = field.next.pointee
                let place = Self.find(field.name, field.rank, from: target.bucket(field.rank).link)
                field.next.pointee = place.link.pointee
                place.link.pointee = field
            }
            movedEnd = end
        }
        guard movedEnd == Self.rankEnd else { return }
        free(buckets.links)
        (buckets, resized, movedEnd) = (target, nil, 0)
    }

    /// Shows the fields from a rank on, in order, while `body` returns true. It stops only between two ranks.
    ///
    /// - Returns: the rank to go on with, which is never 0; `nil` at the end.
    func visit<E>(from start: UInt64, _ body: (KeyValueField) throws(E) -> Bool) throws(E) -> UInt64? {
        var rank = start
        var last: UInt64?
        while rank < Self.rankEnd {
            let (first, end) = bucket(rank)
            var link = first
            while let field = link.pointee {
                link = field.next
                guard field.rank >= start else { continue }
                if let last, field.rank > last { return field.rank }
                if try !body(field) { last = field.rank }
            }
            rank = end
        }
        return nil
    }

    /// Moves some fields from a rank on out of sparse slabs. Returns the rank to go on with; `nil` at the end.
    func moveFields(from start: UInt64) -> UInt64? {
        var (rank, work) = (start, 0)
        while rank < Self.rankEnd, work < 32_768 {
            var link: KeyValueField.Link
            (link, rank) = bucket(rank)
            while var field = link.pointee {
                field.move(in: memory)
                link.pointee = field
                link = field.next
                work += 256 + field.cost
            }
        }
        return rank < Self.rankEnd ? rank : nil
    }

    /// Frees about so many fields. Returns whether more are left. Nothing else may be called afterwards.
    mutating func release(_ fields: Int) -> Bool {
        let goal = count - fields
        while count > goal, releasedEnd < Self.rankEnd {
            let (freed, end) = freeBucket(releasedEnd)
            count -= freed
            releasedEnd = end
        }
        return count > 0
    }
    private func freeBucket(_ rank: UInt64) -> (freed: Int, end: UInt64) {
        let (link, end) = bucket(rank)
        var freed = 0
        while let field = link.pointee {
            link.pointee = field.next.pointee
            field.deallocate(in: memory)
            freed += 1
        }
        return (freed, end)
    }
}
