// Puts the pieces of a stream into the store of its target, and removes the keys of ranges that a shard does not own.
import CTrireme
import Trireme

struct KeyValueInflow {
    private static var recordsInStep: Int { 256 }
    /// A running snapshot copies what is removed.
    private static var bytesInStep: Int { 1 << 20 }

    let store: UnsafeMutablePointer<KeyValueStore>
    let ranges: KeyRanges
    /// Set for a lean stream.
    var sessions: KeyValueSessions?

    /// Returns false at an entry that no store gives, or that is of another range.
    func apply(_ piece: [UInt8]) -> Bool {
        var hash: (key: UnsafeRawBufferPointer, hash: UInt64)?
        return KeyValuePiece.visit(piece) { entry in
            if entry.kind == .sessions { return apply(sessions: Array(entry.first)) }
            guard entry.kind.hasNumber else { return hash.map { apply(field: entry, $0.key, $0.hash) } ?? false }
            guard entry.first.count <= store.pointee.limits.keyBytes, ranges.contains(range: KeyRange.of(entry.first))
            else { return false }
            let own = store.pointee.hash(entry.first)
            if entry.kind == .hash { hash = (entry.first, own) }
            return apply(entry, own)
        }
    }

    private func apply(sessions bytes: [UInt8]) -> Bool {
        guard let sessions, let update = try? KeyValueSessions.updates.decode(bytes), update.present.isWellFormed else {
            return false
        }
        sessions.apply(update, in: ranges)
        return true
    }

    private func apply(_ entry: KeyValuePiece.Entry, _ hash: UInt64) -> Bool {
        let (key, value, place) = (entry.first, entry.second, store.pointee.table.find(entry.first, hash))
        let most = store.pointee.valueBytesMaximum
        switch entry.kind {
        case .string, .smallHash:
            let isHash = entry.kind == .smallHash
            let form: KeyValueForm = entry.number == 0 ? .hash : [.hash, .expires]
            guard
                isHash
                    ? KeyValueRecord.sizeClass(key.count, value.count, form) < KeyValueArena.classes
                        && KeyValueFields(value).isWhole
                    : value.count <= most
            else { return false }
            store.pointee.store(key, hash, value, place, deadline: entry.number, isHash: isHash)
        case .nothing: if let place { store.pointee.remove(place, hash) }
        case .bytes:
            guard value.count <= most, entry.number <= most - value.count else { return false }
            if let place, !place.record.form.contains(.hash) {
                store.pointee.write(value, at: Int(entry.number), place, hash)
            }
        case .deadline:
            if let place, place.record.large != nil || sessions != nil {
                store.pointee.setDeadline(place, hash, entry.number)
            }
        case .hash, .field, .noField, .sessions: break
        case .token: return false
        }
        return true
    }

    /// No hash is ever without fields, so its first field creates it.
    private func apply(field entry: KeyValuePiece.Entry, _ key: UnsafeRawBufferPointer, _ hash: UInt64) -> Bool {
        guard max(entry.first.count, entry.second.count) <= store.pointee.valueBytesMaximum else { return false }
        let place = store.pointee.table.find(key, hash)
        if let place, let large = place.record.large {
            if entry.kind == .field {
                _ = store.pointee.setField(entry.first, entry.second, of: large, place.record)
            } else if store.pointee.removeField(entry.first, of: large, place.record), large.count == 0 {
                store.pointee.remove(place, hash)
            }
        } else if entry.kind == .field {
            if let place { store.pointee.remove(place, hash) }
            let large = KeyValueLargeHash(in: store.pointee.fieldMemory)
            _ = store.pointee.setField(
                entry.first, entry.second, of: large, store.pointee.create(key, hash, large, deadline: 0))
        }
        return true
    }

    /// - Parameter time: in milliseconds.
    func removeExpired(before time: UInt64) {
        var found: [KeyValueRecord] = []
        store.pointee.deadlines.visit(before: time) {
            if ranges.contains(range: KeyRange.of($0.key)) { found.append($0) }
        }
        remove(found)
    }

    /// Every replica removes the same keys ◆. The walk begins again after its end, since more ranges may have come meanwhile.
    func clear(from start: UInt64) -> (left: KeyRanges, next: UInt64) {
        var (found, next, looks, bytes) = ([KeyValueRecord](), start, 0, 0)
        // Until the last steps, each of thousands of ranges still has keys.
        var left: KeyRanges {
            let hasKeys: (Int) -> Bool = { store.pointee.rangeSizes[$0].keys > 0 }
            return ranges.spans.allSatisfy { $0.allSatisfy(hasKeys) } ? ranges : KeyRanges(ranges.all.filter(hasKeys))
        }
        guard !left.isEmpty else { return (KeyRanges([]), 0) }
        var ahead = store.pointee.table.visitSlice(at: next) { trm_prefetch_write($0.base) }
        repeat {
            ahead = store.pointee.table.visitSlice(at: ahead) { trm_prefetch_write($0.base) }
            next = store.pointee.table.visitSlice(at: next) { record in
                looks += 1
                guard ranges.contains(range: KeyRange.of(record.key)) else { return }
                found.append(record)
                bytes += record.bytesInSnapshots
            }
        } while next != 0 && looks < 8 * Self.recordsInStep && found.count < Self.recordsInStep
            && bytes < Self.bytesInStep
        remove(found)
        return (left, next)
    }

    /// A removal leaves the other records where they are.
    private func remove(_ records: [KeyValueRecord]) {
        for record in records {
            let hash = store.pointee.hash(record.key)
            if let place = store.pointee.table.find(record.key, hash) { store.pointee.remove(place, hash) }
        }
    }
}
