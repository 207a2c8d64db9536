// Commands on one string.
import Trireme

extension KeyValueStore {
    @inline(__always)
    func get(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = find(command.first, hash) else { return replies.appendNull(command.flags) }
        guard !place.record.form.contains(.hash) else { return replies.append(KeyValueError.wrongType) }
        replies.appendBulk(place.record.value)
    }

    func valueLength(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let place = find(command.first, hash)
        if let place, place.record.form.contains(.hash) { return replies.append(KeyValueError.wrongType) }
        replies.append(integer: Int64(place?.record.valueBytes ?? 0))
    }

    @inline(__always)
    mutating func set(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let place = findToChange(command.first, hash)
        let deadline = command.flags.contains(.keepDeadline) ? place?.record.deadlineIfAny ?? 0 : 0
        set(command, hash, place, deadline: deadline, &replies)
    }
    /// The usual SET: it has no options, and its short value fits the piece of a string without a deadline. Returns false, and changes nothing, for
    /// any other.
    @inline(__always)
    mutating func setInPlace(_ command: KeyValueCommand, _ hash: UInt64) -> Bool {
        let (key, value) = (command.first, command.second)
        guard let record = table.find(key, hash)?.record, record.form.isEmpty,
            record.sizeClass == KeyValueRecord.sizeClass(key.count, value.count, []),
            key.count <= limits.keyBytes, value.count <= KeyValueStringDigest.shortBytesMaximum,
            value.count <= valueBytesMaximum, usedBytes <= limits.memoryBytes
        else { return false }
        preserve(record)
        note(.key, key)
        watches.noteWrite(hash)
        let digest = KeyValueStringDigest.of(value, hash, [])
        sum &+= digest &- record.digest
        record.digest = digest
        record.setValue(bytes: value.count, [])
        UnsafeMutableRawBufferPointer(start: record.valueStart, count: value.count).copyMemory(from: value)
        return true
    }
    mutating func setUntil(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let deadline = deadline(KeyValueCommand.number(command.third), command.flags)
        set(command, hash, findToChange(command.first, hash), deadline: deadline, &replies)
    }
    mutating func setIfEqual(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = string(command.first, hash, &replies) else { return }
        var arguments = command.arguments
        for _ in 0..<3 { _ = arguments.take() }
        let (expected, time) = (arguments.take()!, KeyValueCommand.number(command.third))
        let kept = command.flags.contains(.keepDeadline) ? place?.record.deadlineIfAny ?? 0 : 0
        set(
            command, hash, place, deadline: time == 0 ? kept : deadline(time, command.flags),
            isUnequal: !(place.map { bytesAreEqual($0.record.value, expected) } ?? false), &replies)
    }
    @inline(__always)
    private mutating func set(
        _ command: KeyValueCommand, _ hash: UInt64, _ place: KeyValueTable.Place?, deadline: UInt64,
        isUnequal: Bool = false,
        _ replies: inout ReplyWriter
    ) {
        let (key, value, flags) = (command.first, command.second, command.flags)
        guard admit(key, value.count, place, &replies) else { return }
        let isRefused =
            isUnequal || flags.contains(.ifAbsent) && place != nil || flags.contains(.ifPresent) && place == nil
        if flags.contains(.returnOld) {
            if let place {
                guard !place.record.form.contains(.hash) else { return replies.append(KeyValueError.wrongType) }
                replies.appendBulk(place.record.value)
            } else {
                replies.appendNull(flags)
            }
        } else if flags.contains(.short) {
            replies.append(integer: isRefused ? 0 : 1)
        } else if isRefused {
            replies.appendNull(flags)
        } else {
            replies.append("+OK\r\n")
        }
        if !isRefused { store(key, hash, value, place, deadline: deadline) }
    }

    mutating func add(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = string(command.first, hash, &replies) else { return }
        guard let old = place.map({ parseInteger($0.record.value) }) ?? 0 else {
            return replies.append(KeyValueError.notAnInteger)
        }
        let (new, overflow) = old.addingReportingOverflow(command.amount)
        guard !overflow else { return replies.append(KeyValueError.overflow) }
        withDecimal(new) { digits in
            guard admit(command.first, digits.count, place, &replies) else { return }
            change(command.first, hash, digits, place)
            replies.append(integer: new)
        }
    }
    mutating func addDecimal(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = string(command.first, hash, &replies) else { return }
        guard let amount = KeyValueDecimal(command.second),
            let old = place.map({ KeyValueDecimal($0.record.value) }) ?? KeyValueDecimal.zero
        else { return replies.append(KeyValueError.notADecimal) }
        guard let digits = old.digits(plus: amount) else { return replies.append(KeyValueError.decimalOverflow) }
        digits.withUnsafeBytes { digits in
            guard admit(command.first, digits.count, place, &replies) else { return }
            change(command.first, hash, digits, place)
            replies.appendBulk(digits)
        }
    }

    mutating func append(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let (key, tail) = (command.first, command.second)
        guard let place = string(key, hash, &replies) else { return }
        let length = (place?.record.valueBytes ?? 0) + tail.count
        guard admit(key, length, place, &replies) else { return }
        if let place {
            write(tail, at: length - tail.count, place, hash)
        } else {
            store(key, hash, tail, nil)
        }
        replies.append(integer: Int64(length))
    }

    /// GETRANGE: places from the end are negative.
    func range(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let place = find(command.first, hash)
        if let place, place.record.form.contains(.hash) { return replies.append(KeyValueError.wrongType) }
        replies.appendBulk(Self.range(command, of: place?.record.value ?? UnsafeRawBufferPointer(start: nil, count: 0)))
    }
    static func range(_ command: KeyValueCommand, of value: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let (first, last) = (command.amount, KeyValueCommand.number(command.second, at: 8))
        func within(_ place: Int64) -> Int { Int(place < 0 ? max(0, place + Int64(value.count)) : place) }
        let (from, to) = (within(first), min(within(last), value.count - 1))
        let isEmpty = value.isEmpty || from > to || first < 0 && last < 0 && first > last
        return isEmpty ? UnsafeRawBufferPointer(start: nil, count: 0) : .init(rebasing: value[from...to])
    }

    /// SETRANGE: zeros fill what lies between.
    mutating func overwrite(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let (key, part) = (command.first, command.third)
        guard let place = string(key, hash, &replies) else { return }
        let old = place?.record.valueBytes ?? 0
        guard !part.isEmpty else { return replies.append(integer: Int64(old)) }
        // The front end lets no negative places through.
        let offset = Int(clamping: max(0, KeyValueCommand.number(command.second)))
        let end = offset.addingReportingOverflow(part.count)
        let length = end.overflow ? .max : max(old, end.partialValue)
        guard admit(key, length, place, &replies) else { return }
        if let place {
            write(part, at: offset, place, hash)
        } else {
            let record = create(key, hash, valueBytes: length, form(ofString: length))
            Self.fill(record, from: 0, part, at: offset)
            seal(record, hash)
        }
        replies.append(integer: Int64(length))
    }
    /// Writes bytes into a string, which grows as needed.
    mutating func write(
        _ part: UnsafeRawBufferPointer, at offset: Int, _ place: KeyValueTable.Place, _ hash: UInt64
    ) {
        let old = place.record.valueBytes
        let changed = min(old, offset)..<offset + part.count
        let length: Int = max(old, changed.upperBound)
        let form: KeyValueForm = place.record.form.union(form(ofString: length))
        let rest =
            form == place.record.form && KeyValueStringDigest.hasBlocks(old, form)
            ? place.record.digest &- KeyValueStringDigest.ofBlocks(place.record.value, touching: changed, hash, form)
            : nil
        let isLong = old >= KeyValueChange.longBytes
        if isLong { withUnsafeBytes(of: (offset, changed.upperBound)) { note(.bytes, place.record.key, $0) } }
        let record = resize(place, hash, valueBytes: length, form, isNoted: isLong)
        Self.fill(record, from: old, part, at: offset)
        guard let rest else { return seal(record, hash) }
        record.digest = rest &+ KeyValueStringDigest.ofBlocks(record.value, touching: changed, hash, form)
        sum &+= record.digest
    }
    /// Gives a string in blocks a key that is free, and leaves its value where it is. Its piece has to be the right one for that key too.
    mutating func rename(_ place: KeyValueTable.Place, _ hash: UInt64, to key: UnsafeRawBufferPointer) {
        let (record, newHash): (KeyValueRecord, UInt64) = (place.record, self.hash(key))
        assert(record.form.contains(.inBlocks) && record.fits(keyBytes: key.count))
        let deadline: UInt64 = record.deadlineIfAny
        let value: UInt64 = record.digest &- Self.digest(ofDeadline: deadline, hash)
        unlist(place, hash)
        list(record, key, newHash, valueBytes: record.valueBytes, record.form)
        if deadline != 0 { schedule(record, newHash, deadline, isScheduled: false) }
        record.digest =
            KeyValueStringDigest.renaming(value, from: hash, to: newHash) &+ Self.digest(ofDeadline: deadline, newHash)
        sum &+= record.digest
    }
    /// Zeros fill the gap between the old end and the offset.
    private static func fill(_ record: KeyValueRecord, from old: Int, _ part: UnsafeRawBufferPointer, at offset: Int) {
        if offset > old {
            (record.valueStart + old).initializeMemory(as: UInt8.self, repeating: 0, count: offset - old)
        }
        UnsafeMutableRawBufferPointer(start: record.valueStart + offset, count: part.count).copyMemory(from: part)
    }

    func type(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let record = find(command.first, hash)?.record else { return replies.append("+none\r\n") }
        replies.append(record.form.contains(.hash) ? "+hash\r\n" : "+string\r\n")
    }

    /// The string under a key that is about to change, or none. `nil`: there is something else, and that has been answered.
    private mutating func string(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueTable.Place?? {
        let place = findToChange(key, hash)
        guard let place, place.record.form.contains(.hash) else { return .some(place) }
        replies.append(KeyValueError.wrongType)
        return nil
    }
    /// Another value, and the deadline stays.
    private mutating func change(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ value: UnsafeRawBufferPointer, _ place: KeyValueTable.Place?
    ) {
        store(key, hash, value, place, deadline: place?.record.deadlineIfAny ?? 0)
    }
}
