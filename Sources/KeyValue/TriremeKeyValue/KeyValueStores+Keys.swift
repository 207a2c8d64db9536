// Which keys there are: SCAN, KEYS and RANDOMKEY. Only the replica that replies comes here.
import Trireme

extension KeyValueStores {
    /// Some long keys may exceed it, but not by much.
    private static let scanBytesMaximum = 1 << 20

    /// A shard's cursor has a mark from this bit on, which changes when ranges move. The cursor stays below 2^53, for clients that use a `Double`.
    private static var markShift: UInt64 { 34 }
    /// 0 where cursors have no mark.
    private var scanMark: UInt64 {
        guard self[0].pointee.version >= KeyValueWatches.firstVersion, let sum = self[0].pointee.epochSum else {
            return 0
        }
        return UInt64(1 + sum % 524_287)
    }

    /// The cursor goes through the partitions one after another.
    func scan(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        var start = UInt64(bitPattern: KeyValueCommand.number(command.first))
        let mark = scanMark
        if mark != 0, start >> Self.markShift != 0 {
            guard start >> Self.markShift == mark else { return replies.append(KeyValueError.movedDuringScan) }
            start ^= mark << Self.markShift
        }
        let records = Int(clamping: max(1, KeyValueCommand.number(command.first, at: 8)))
        let wanted = command.flags.contains(.hasPattern) ? KeyValuePattern(command.second) : nil
        var found: [KeyValueRecord] = []
        var place = Int(start % UInt64(count))
        var next = start / UInt64(count)
        var (looked, bytes) = (0, 0)
        while place < count, looked < records, bytes < Self.scanBytesMaximum {
            let (store, before) = (self[place], looked)
            next = self[place].pointee.table.scan(from: next, records: min(records - looked, 64)) { record in
                looked += 1
                guard store.pointee.shows(record), wanted?.matches(record.key) ?? true else { return }
                guard !command.flags.contains(.hasType) || isOf(command.third, record) else { return }
                found.append(record)
                bytes += record.keyBytes
            }
            if next == 0 {
                place += 1
            } else if looked == before {
                // Many empty slots in a row are enough for one command.
                break
            }
        }
        guard self[0].pointee.admit(replyBytes: bytes + 16 * found.count, &replies) else { return }
        let end = place == count ? 0 : (next * UInt64(count) + UInt64(place)) | mark << Self.markShift
        replies.append("*2\r\n")
        withDecimal(Int64(bitPattern: end)) { replies.appendBulk($0) }
        appendKeys(found, &replies)
    }
    private func isOf(_ type: UnsafeRawBufferPointer, _ record: KeyValueRecord) -> Bool {
        let name: StaticString = record.form.contains(.hash) ? "hash" : "string"
        return name.withUTF8Buffer { type.elementsEqual($0) { $0 | 0x20 == $1 } }
    }
    private func appendKeys(_ records: [KeyValueRecord], _ replies: inout ReplyWriter) {
        replies.append(array: records.count)
        for record in records { replies.appendBulk(record.key) }
    }

    func keys(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        let pattern = KeyValuePattern(command.first)
        var found: [KeyValueRecord] = []
        var bytes = 0
        for place in 0..<count {
            self[place].pointee.table.visitAll { record in
                guard pattern.matches(record.key), self[place].pointee.shows(record) else { return }
                bytes += 16 + record.keyBytes
                found.append(record)
            }
        }
        guard self[0].pointee.admit(replyBytes: bytes, &replies) else { return }
        appendKeys(found, &replies)
    }

    /// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT. The walk ends when it has all keys of the range.
    func keysOfRange(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        let (range, most) = (
            Int(KeyValueCommand.number(command.first)), Int(KeyValueCommand.number(command.first, at: 8))
        )
        guard (0..<KeyRange.count).contains(range) else { return replies.append(KeyValueError.malformed) }
        let onlyCounts = command.flags.contains(.short)
        var (found, total) = ([KeyValueRecord](), 0)
        for store in (0..<count).map({ self[$0] }) where !store.pointee.rangeSizes[range].isHidden {
            var (left, cursor) = (
                store.pointee.rangeSizes.isKept ? Int(store.pointee.rangeSizes[range].keys) : .max, UInt64(0)
            )
            if onlyCounts, store.pointee.rangeSizes.isKept {
                store.pointee.deadlines.visit(before: store.pointee.now) {
                    if KeyRange.of($0.key) == range { left -= 1 }
                }
                (total, left) = (total + left, 0)
            }
            while left > 0, onlyCounts || total < most {
                cursor = store.pointee.table.scan(from: cursor, records: 64) { record in
                    guard KeyRange.of(record.key) == range else { return }
                    left -= 1
                    guard store.pointee.shows(record) else { return }
                    total += 1
                    if !onlyCounts, total <= most { found.append(record) }
                }
                if cursor == 0 { break }
            }
        }
        guard !onlyCounts else { return replies.append(integer: Int64(total)) }
        if self[0].pointee.admit(replyBytes: found.reduce(0) { $0 + 16 + $1.keyBytes }, &replies) {
            appendKeys(found, &replies)
        }
    }

    /// From a place that is drawn: what one replica reads need not be what another would.
    func anyKey(_ command: KeyValueCommand, _ replies: inout ReplyWriter) {
        let first = Int.random(in: 0..<count)
        for step in 0..<count {
            let store = self[(first + step) % count]
            var cursor = UInt64.random(in: 0..<1 << 48)
            var found: KeyValueRecord?
            // To the end, and once from the beginning.
            var turns = 0
            while found == nil, turns < 2 {
                cursor = store.pointee.table.scan(from: cursor, records: 1) { record in
                    if found == nil, store.pointee.shows(record) { found = record }
                }
                if cursor == 0 { turns += 1 }
            }
            if let found { return replies.appendBulk(found.key) }
        }
        replies.appendNull(command.flags)
    }
}
