// Commands on the fields of a hash.
import Glibc
import Trireme

extension KeyValueStore {
    /// The hash under a key that is about to change, or none. `nil`: there is something else, and that is the reply.
    private mutating func fields(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueTable.Place?? {
        guard let place = findToChange(key, hash) else { return .some(nil) }
        guard place.record.form.contains(.hash) else {
            replies.append(KeyValueError.wrongType)
            return nil
        }
        guard version >= 4, !place.record.form.contains(.large), !KeyValueFields(place.record.value).isSmall else {
            return place
        }
        // An earlier version let it grow in its record.
        return enlarge(place, hash)
    }
    /// The same for a command that changes nothing.
    private func fieldsToRead(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueRecord?? {
        guard let record = find(key, hash)?.record else { return .some(nil) }
        guard record.form.contains(.hash) else {
            replies.append(KeyValueError.wrongType)
            return nil
        }
        return record
    }

    // MARK: Reads

    func getFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        var names = command.arguments
        _ = names.take()
        if !command.flags.contains(.single) {
            var (all, total) = (names, 0)
            while let name = all.take() { total += 16 + (fields?.field(name)?.count ?? 0) }
            guard admit(replyBytes: total, &replies) else { return }
            replies.append(array: command.count - 1)
        }
        while let name = names.take() {
            if let value = fields?.field(name) {
                replies.appendBulk(value)
            } else {
                replies.appendNull(command.flags)
            }
        }
    }

    /// HGETALL, HKEYS, HVALS and HSCAN.
    func allFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let record = fieldsToRead(command.first, hash, &replies) else { return }
        let listing = KeyValueListing(command)
        if let large = record?.large { return list(large, listing, &replies) }
        let fields = record.map { KeyValueFields($0.value) }
        var count = fields?.count ?? 0
        if listing.hasPattern {
            count = 0
            fields?.visitAll { if listing.matches($0.name) { count += 1 } }
        }
        listing.begin(count: count, cursor: 0, &replies)
        fields?.visitAll { if listing.matches($0.name) { listing.append($0.name, $0.value, &replies) } }
    }

    func countFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        replies.append(integer: Int64(fields?.fieldCount ?? 0))
    }

    /// HSTRLEN, and HEXISTS.
    func fieldLength(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        let field = fields?.field(command.second)
        replies.append(
            integer: command.flags.contains(.short) ? (field == nil ? 0 : 1) : Int64(field?.count ?? 0))
    }

    // MARK: Writes

    mutating func setFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let key = command.first
        guard let place = fields(key, hash, &replies) else { return }
        guard version >= 4 ? admitEach(command, place, &replies) : admitSum(command, place, &replies) else { return }
        var added: Int64 = 0
        var pairs = command.arguments
        _ = pairs.take()
        while let name = pairs.take(), let value = pairs.take() { if setField(key, hash, name, value) { added += 1 } }
        if command.flags.contains(.short) { replies.append("+OK\r\n") } else { replies.append(integer: added) }
    }

    /// From version 4 on: whether an HSET is executed. If not, this writes the reply.
    private func admitEach(_ command: KeyValueCommand, _ place: KeyValueTable.Place?, _ replies: inout ReplyWriter)
        -> Bool
    {
        let needsOld = command.flags.contains(.ifAbsent) || limits.memoryBytes != .max
        var (longest, more) = (0, 0)
        var pairs = command.arguments
        _ = pairs.take()
        while let name = pairs.take(), let value = pairs.take() {
            let old = needsOld ? place?.record.field(name) : nil
            if old != nil, command.flags.contains(.ifAbsent) {
                replies.append(integer: 0)
                return false
            }
            longest = max(longest, name.count, value.count)
            more += old.map { max(0, value.count - $0.count) } ?? KeyValueField.cost(name.count, value.count)
        }
        return admitFields(command.first, longest: longest, moreBytes: more, isNew: place == nil, &replies)
    }

    /// The same in versions 2 and 3, which limit the whole hash.
    private func admitSum(_ command: KeyValueCommand, _ place: KeyValueTable.Place?, _ replies: inout ReplyWriter)
        -> Bool
    {
        let key = command.first
        var pairs = command.arguments
        _ = pairs.take()
        var needed = place?.record.valueBytes ?? KeyValueFields.headerBytes
        var most = needed
        while let name = pairs.take(), let value = pairs.take() {
            most += KeyValueFields.fieldHeaderBytes + name.count + value.count
            let old = place.flatMap { KeyValueFields($0.record.value).find(name) }
            if old != nil, command.flags.contains(.ifAbsent) {
                replies.append(integer: 0)
                return false
            }
            needed +=
                old.map { value.count - $0.value.count } ?? KeyValueFields.fieldHeaderBytes + name.count + value.count
        }
        if most > valueBytesMaximum || limits.memoryBytes != .max {
            let exact = sizes(after: command, place)
            // Version 2 keeps its sum, which is wrong where a field stands twice: its replicas have to agree.
            if version >= 3 { needed = exact.last }
            if !KeyValueRecord.fits(key.count, exact.peak) { needed = exact.peak }
        }
        return admit(key, needed, place, &replies)
    }

    /// The bytes of a hash after an HSET, and the most that it has on the way.
    private func sizes(after command: KeyValueCommand, _ place: KeyValueTable.Place?) -> (last: Int, peak: Int) {
        var pairs = command.arguments
        _ = pairs.take()
        var last = place?.record.valueBytes ?? KeyValueFields.headerBytes
        var peak = 0
        var lengths: [[UInt8]: Int] = [:]
        while let name = pairs.take(), let value = pairs.take() {
            let old =
                lengths.updateValue(value.count, forKey: Array(name))
                ?? place.flatMap { KeyValueFields($0.record.value).find(name) }?.value.count
            last += value.count - (old ?? -(KeyValueFields.fieldHeaderBytes + name.count))
            peak = max(peak, last)
        }
        return (last, peak)
    }

    mutating func addToField(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = fields(command.first, hash, &replies) else { return }
        let field = place?.record.field(command.second)
        guard let old = field.map({ parseInteger($0) }) ?? 0 else {
            return replies.append(KeyValueError.fieldNotAnInteger)
        }
        let (new, overflow) = old.addingReportingOverflow(KeyValueCommand.number(command.third))
        guard !overflow else { return replies.append(KeyValueError.overflow) }
        withDecimal(new) { digits in
            if replace(command, hash, place, field, digits, &replies) { replies.append(integer: new) }
        }
    }
    mutating func addDecimalToField(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let amount = KeyValueDecimal(command.third) else { return replies.append(KeyValueError.notADecimal) }
        guard let place = fields(command.first, hash, &replies) else { return }
        let field = place?.record.field(command.second)
        guard let old = field.map({ KeyValueDecimal($0) }) ?? KeyValueDecimal.zero else {
            return replies.append(KeyValueError.fieldNotADecimal)
        }
        guard let digits = old.digits(plus: amount) else { return replies.append(KeyValueError.decimalOverflow) }
        digits.withUnsafeBytes { digits in
            if replace(command, hash, place, field, digits, &replies) { replies.appendBulk(digits) }
        }
    }
    /// Gives the field that a command names second another value, if there is room. If not, that is the reply.
    private mutating func replace(
        _ command: KeyValueCommand, _ hash: UInt64, _ place: KeyValueTable.Place?, _ field: UnsafeRawBufferPointer?,
        _ value: UnsafeRawBufferPointer, _ replies: inout ReplyWriter
    ) -> Bool {
        let (key, name) = (command.first, command.second)
        if version >= 4 {
            let more = field.map { value.count - $0.count } ?? KeyValueField.cost(name.count, value.count)
            guard admitFields(key, longest: name.count, moreBytes: more, isNew: place == nil, &replies) else {
                return false
            }
        } else {
            let more =
                field.map { value.count - $0.count } ?? KeyValueFields.fieldHeaderBytes + name.count + value.count
            let old = place?.record.valueBytes ?? KeyValueFields.headerBytes
            guard admit(key, old + more, place, &replies) else { return false }
        }
        _ = setField(key, hash, name, value)
        return true
    }

    mutating func removeFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = fields(command.first, hash, &replies) else { return }
        var removed: Int64 = 0
        var names = command.arguments
        _ = names.take()
        while place != nil, let name = names.take(), let present = table.find(command.first, hash) {
            if let large = present.record.large {
                if removeField(name, of: large, present.record) { removed += 1 }
                if large.count == 0 { remove(present, hash) }
                continue
            }
            let fields = KeyValueFields(present.record.value)
            guard let field = fields.find(name) else { continue }
            removed += 1
            if fields.count == 1 {
                remove(present, hash)
            } else {
                let digest = present.record.digest &- field.digest(hash)
                finish(splice(present, hash, field.place, with: 0), digest, addedFields: -1)
            }
        }
        replies.append(integer: removed)
    }

    // MARK: One field

    /// Returns whether the field is new. The key has a hash, or nothing.
    private mutating func setField(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer
    ) -> Bool {
        guard let place = table.find(key, hash) else {
            let record = create(key, hash, valueBytes: KeyValueFields.headerBytes, .hash)
            record.valueStart.storeBytes(of: 0, as: UInt32.self)
            record.digest = 0
            return setField(key, hash, name, value)
        }
        if let large = place.record.large { return setField(name, value, of: large, place.record) }
        let fields = KeyValueFields(place.record.value)
        let old = fields.find(name)
        let bytes = KeyValueFields.fieldHeaderBytes + name.count + value.count
        let (count, total) = (fields.count + (old == nil ? 1 : 0), fields.bytes.count + bytes - (old?.place.count ?? 0))
        if version >= 4, !KeyValueFields.isSmall(count: count, bytes: total) {
            _ = enlarge(place, hash)
            return setField(key, hash, name, value)
        }
        var digest = place.record.digest
        if let old {
            digest &-= old.digest(hash)
            let at = old.valuePlace
            let record = splice(place, hash, at, with: value.count)
            let header = record.valueStart + (old.place.lowerBound + 4)
            header.storeBytes(of: UInt32(value.count).littleEndian, as: UInt32.self)
            UnsafeMutableRawBufferPointer(start: record.valueStart + at.lowerBound, count: value.count).copyMemory(
                from: value)
            digest &+= KeyValueFields.Field(place: 0..<0, name: name, value: value).digest(hash)
            finish(record, digest, addedFields: 0)
            return false
        }
        let end = place.record.valueBytes
        let record = splice(place, hash, end..<end, with: bytes)
        let start = record.valueStart + end
        start.storeBytes(of: UInt32(name.count).littleEndian, as: UInt32.self)
        start.storeBytes(of: UInt32(value.count).littleEndian, toByteOffset: 4, as: UInt32.self)
        let room = UnsafeMutableRawBufferPointer(
            start: start + KeyValueFields.fieldHeaderBytes, count: name.count + value.count)
        room.copyMemory(from: name)
        UnsafeMutableRawBufferPointer(rebasing: room[name.count...]).copyMemory(from: value)
        digest &+= KeyValueFields.Field(place: 0..<0, name: name, value: value).digest(hash)
        finish(record, digest, addedFields: 1)
        return true
    }
    /// Puts so many bytes in the place of others within a value; what they are is still to be written.
    private mutating func splice(
        _ place: KeyValueTable.Place, _ hash: UInt64, _ range: Range<Int>, with count: Int
    ) -> KeyValueRecord {
        let old = place.record
        let (length, rest) = (old.valueBytes, old.valueBytes - range.upperBound)
        let more = count - range.count
        func move(_ record: KeyValueRecord) {
            memmove(record.valueStart + (range.lowerBound + count), record.valueStart + range.upperBound, rest)
        }
        if more < 0 {
            preserve(old)
            move(old)
        }
        let record = resize(place, hash, valueBytes: length + more, old.form)
        if more > 0 { move(record) }
        return record
    }
    private mutating func finish(_ record: KeyValueRecord, _ digest: UInt64, addedFields: Int) {
        let count = KeyValueFields(record.value).count + addedFields
        record.valueStart.storeBytes(of: UInt32(count).littleEndian, as: UInt32.self)
        record.digest = digest
        sum &+= digest
    }
}
