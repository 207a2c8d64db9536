// Commands on the fields of a hash.
import Glibc
import Trireme

extension KeyValueStore {
    /// The hash under a key that is about to change, or none. `nil`: there is something else, and that is the reply.
    private mutating func fields(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueTable.Place?? {
        let place = findToChange(key, hash)
        guard let place, !place.record.form.contains(.hash) else { return .some(place) }
        replies.append(KeyValueError.wrongType)
        return nil
    }
    /// The same for a command that changes nothing.
    private func fieldsToRead(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueFields?? {
        guard let record = find(key, hash)?.record else { return .some(nil) }
        guard record.form.contains(.hash) else {
            replies.append(KeyValueError.wrongType)
            return nil
        }
        return .some(KeyValueFields(record.value))
    }

    // MARK: Reads

    func getFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        var names = command.arguments
        _ = names.take()
        if !command.flags.contains(.single) {
            var (all, total) = (names, 0)
            while let name = all.take() { total += 16 + (fields?.find(name)?.value.count ?? 0) }
            guard admit(replyBytes: total, &replies) else { return }
            replies.append(array: command.count - 1)
        }
        while let name = names.take() {
            if let field = fields?.find(name) {
                replies.appendBulk(field.value)
            } else {
                replies.appendNull(command.flags)
            }
        }
    }

    /// HGETALL, HKEYS, HVALS, and HSCAN, which has all at once.
    func allFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        let flags = command.flags
        let pattern = command.count == 2 ? KeyValuePattern(command.second) : nil
        var count = fields?.count ?? 0
        if let pattern {
            count = 0
            fields?.visitAll { if pattern.matches($0.name) { count += 1 } }
        }
        let isBoth = flags.isDisjoint(with: [.namesOnly, .valuesOnly])
        if flags.contains(.asScan) { replies.append("*2\r\n$1\r\n0\r\n") }
        if isBoth, flags.contains(.resp3), !flags.contains(.asScan) {
            replies.append(map: count)
        } else {
            replies.append(array: isBoth ? count * 2 : count)
        }
        fields?.visitAll { field in
            guard pattern?.matches(field.name) ?? true else { return }
            if !flags.contains(.valuesOnly) { replies.appendBulk(field.name) }
            if !flags.contains(.namesOnly) { replies.appendBulk(field.value) }
        }
    }

    func countFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        replies.append(integer: Int64(fields?.count ?? 0))
    }

    /// HSTRLEN, and HEXISTS.
    func fieldLength(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let fields = fieldsToRead(command.first, hash, &replies) else { return }
        let field = fields?.find(command.second)
        replies.append(
            integer: command.flags.contains(.short) ? (field == nil ? 0 : 1) : Int64(field?.value.count ?? 0))
    }

    // MARK: Writes

    mutating func setFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let key = command.first
        guard let place = fields(key, hash, &replies) else { return }
        var pairs = command.arguments
        _ = pairs.take()
        var needed = place?.record.valueBytes ?? KeyValueFields.headerBytes
        var most = needed
        while let name = pairs.take(), let value = pairs.take() {
            most += KeyValueFields.fieldHeaderBytes + name.count + value.count
            let old = place.flatMap { KeyValueFields($0.record.value).find(name) }
            if old != nil, command.flags.contains(.ifAbsent) { return replies.append(integer: 0) }
            needed +=
                old.map { value.count - $0.value.count } ?? KeyValueFields.fieldHeaderBytes + name.count + value.count
        }
        if most > valueBytesMaximum || limits.memoryBytes != .max {
            let exact = sizes(after: command, place)
            // Version 2 keeps its sum, which is wrong where a field stands twice: its replicas have to agree.
            if version >= 3 { needed = exact.last }
            if !KeyValueRecord.fits(key.count, exact.peak) { needed = exact.peak }
        }
        guard admit(key, needed, place, &replies) else { return }
        var added: Int64 = 0
        pairs = command.arguments
        _ = pairs.take()
        while let name = pairs.take(), let value = pairs.take() { if setField(key, hash, name, value) { added += 1 } }
        if command.flags.contains(.short) { replies.append("+OK\r\n") } else { replies.append(integer: added) }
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
        let field = place.flatMap { KeyValueFields($0.record.value).find(command.second) }
        guard let old = field.map({ parseInteger($0.value) }) ?? 0 else {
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
        let field = place.flatMap { KeyValueFields($0.record.value).find(command.second) }
        guard let old = field.map({ KeyValueDecimal($0.value) }) ?? KeyValueDecimal.zero else {
            return replies.append(KeyValueError.fieldNotADecimal)
        }
        guard let digits = old.digits(plus: amount) else { return replies.append(KeyValueError.decimalOverflow) }
        digits.withUnsafeBytes { digits in
            if replace(command, hash, place, field, digits, &replies) { replies.appendBulk(digits) }
        }
    }
    /// Gives the field that a command names second another value, if there is room. If not, that is the reply.
    private mutating func replace(
        _ command: KeyValueCommand, _ hash: UInt64, _ place: KeyValueTable.Place?, _ field: KeyValueFields.Field?,
        _ value: UnsafeRawBufferPointer, _ replies: inout ReplyWriter
    ) -> Bool {
        let more =
            field.map { value.count - $0.value.count }
            ?? KeyValueFields.fieldHeaderBytes + command.second.count + value.count
        let old = place?.record.valueBytes ?? KeyValueFields.headerBytes
        guard admit(command.first, old + more, place, &replies) else { return false }
        _ = setField(command.first, hash, command.second, value)
        return true
    }

    mutating func removeFields(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = fields(command.first, hash, &replies) else { return }
        var removed: Int64 = 0
        var names = command.arguments
        _ = names.take()
        while place != nil, let name = names.take(), let present = table.find(command.first, hash) {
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
        var digest = place.record.digest
        if let old = KeyValueFields(place.record.value).find(name) {
            digest &-= old.digest(hash)
            let at = old.valuePlace
            let record = splice(place, hash, at, with: value.count)
            let header = record.valueStart + (old.place.lowerBound + 4)
            header.storeBytes(of: UInt32(value.count).littleEndian, as: UInt32.self)
            UnsafeMutableRawBufferPointer(start: record.valueStart + at.lowerBound, count: value.count).copyMemory(
                from: value)
            digest &+= KeyValueFields(record.value).find(name)!.digest(hash)
            finish(record, digest, addedFields: 0)
            return false
        }
        let end = place.record.valueBytes
        let bytes = KeyValueFields.fieldHeaderBytes + name.count + value.count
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
