// Keys that expire, by the agreed time.
import Trireme

extension KeyValueStore {
    /// What has expired is removed bit by bit, so that no command waits long where much expires at once.
    private static var expiredForEachCommand: Int { 16 }
    private static var expiredForEachTick: Int { 4_096 }
    private static var expiredForEachTimer: Int { 1_024 }
    /// A running snapshot copies what is removed, so the timer counts bytes, too.
    private static var bytesForEachTimer: Int { 4 << 20 }
    /// An expired key is absent at once, and only its memory waits for the timer. So an idle cluster need not write every millisecond.
    static var timerStepMilliseconds: UInt64 { 100 }

    package var nextTimer: UInt64? { deadlines.next < keepsDeadlinesFrom ? firstExpiry : nil }
    /// The first step after the earliest deadline.
    var firstExpiry: UInt64? {
        guard hasTimer, deadlines.next < .max / 1_000 - Self.timerStepMilliseconds else { return nil }
        return (deadlines.next / Self.timerStepMilliseconds + 1) * Self.timerStepMilliseconds * 1_000
    }
    package mutating func fire(at time: Moment) {
        if !waste.isEmpty { waste.release() }
        moment.begin(timestamp: time.timestamp, version: time.version, limits: limits)
        removeExpired(Self.expiredForEachTimer, bytes: Self.bytesForEachTimer)
        tellFigures()
    }

    /// Removes some of what has expired since the oldest lock, and leaves the locked keys ◆. Returns whether no other is left.
    mutating func removeExpired(at time: Moment, sparing isLocked: (UnsafeRawBufferPointer) -> Bool) -> Bool {
        moment.begin(timestamp: time.timestamp, version: time.version, limits: limits)
        var (left, leftBytes) = (Self.expiredForEachTick, Self.bytesForEachTimer)
        var spared: [(record: KeyValueRecord, hash: UInt64)] = []
        while left > 0, leftBytes > 0, deadlines.next < now, let (record, hash) = deadlines.first {
            guard !isLocked(record.key) else {
                spared.append((record, hash))
                deadlines.remove(at: 0)
                continue
            }
            guard let place = table.find(record.key, hash) else { preconditionFailure("a deadline of no record") }
            (left, leftBytes) = (left - 1, leftBytes - record.valueBytes)
            remove(place, hash)
        }
        let isDone = deadlines.next >= now
        // A removal leaves the other records where they are.
        for (record, hash) in spared { deadlines.insert(record, hash) }
        tellFigures()
        return isDone
    }

    /// Before each command.
    @inline(__always)
    mutating func removeSomeExpired() { if deadlines.next < now { removeExpired(Self.expiredForEachCommand) } }

    /// Removes up to so many records whose life is over, the earliest first.
    @inline(never)
    private mutating func removeExpired(_ most: Int, bytes: Int = .max) {
        var (left, leftBytes) = (most, bytes)
        while left > 0, leftBytes > 0, deadlines.next < min(now, keepsDeadlinesFrom),
            let (record, hash) = deadlines.first
        {
            guard let place = table.find(record.key, hash) else { preconditionFailure("a deadline of no record") }
            leftBytes -= record.valueBytes
            remove(place, hash)
            left -= 1
        }
    }
    /// For a command of its own, which has time go on where nobody sends any. Returns whether more has expired.
    mutating func tick() -> Bool {
        removeExpired(Self.expiredForEachTick)
        return deadlines.next < now
    }

    /// The last millisecond of a key's life. A span begins now. 0 would be no deadline, and everything that is over is alike.
    func deadline(_ time: Int64, _ flags: KeyValueFlags) -> UInt64 {
        let start = flags.contains(.absolute) ? 0 : Int64(clamping: now)
        let (end, overflow) = start.addingReportingOverflow(time)
        return overflow ? (time < 0 ? 1 : UInt64(Int64.max)) : UInt64(max(1, end))
    }

    /// Gives a record that has room for it a deadline.
    mutating func schedule(_ record: KeyValueRecord, _ hash: UInt64, _ deadline: UInt64, isScheduled: Bool) {
        record.deadline = deadline
        if isScheduled {
            deadlines.update(at: record.deadlinePlace, record)
        } else {
            deadlines.insert(record, hash)
        }
    }
    /// The record lies elsewhere now, has a value of another length, or has no deadline any more.
    mutating func moveDeadline(_ record: KeyValueRecord, _ deadline: UInt64, from place: Int) {
        guard record.form.contains(.expires) else { return deadlines.remove(at: place) }
        record.deadline = deadline
        deadlines.update(at: place, record)
    }

    /// Changes nothing but the deadline; 0 takes it away.
    mutating func setDeadline(_ place: KeyValueTable.Place, _ hash: UInt64, _ deadline: UInt64) {
        let old = place.record.deadlineIfAny
        let digest =
            place.record.digest &- Self.digest(ofDeadline: old, hash) &+ Self.digest(ofDeadline: deadline, hash)
        var form = place.record.form
        if deadline == 0 { form.remove(.expires) } else { form.insert(.expires) }
        let isNoted = form.contains(.large) || journal?.postponesDeadline(of: place.record) == true
        let record = resize(place, hash, valueBytes: place.record.valueBytes, form, isNoted: isNoted)
        if deadline != 0 { schedule(record, hash, deadline, isScheduled: old != 0) }
        record.digest = digest
        sum &+= digest
    }
    /// The same, and a deadline that is over removes the key at once.
    private mutating func limit(_ place: KeyValueTable.Place, _ hash: UInt64, _ deadline: UInt64) {
        if deadline <= now { remove(place, hash) } else { setDeadline(place, hash, deadline) }
    }

    // MARK: Commands

    mutating func expire(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        let flags = command.flags
        guard let place = findToChange(command.first, hash) else { return replies.append(integer: 0) }
        let deadline = deadline(command.amount, flags)
        // Without one a key lives for ever.
        let old = place.record.deadlineIfAny
        let isRefused =
            flags.contains(.ifAbsent) && old != 0 || flags.contains(.ifPresent) && old == 0
            || flags.contains(.ifLater) && (old == 0 || deadline <= old)
            || flags.contains(.ifEarlier) && old != 0 && deadline >= old
        if !isRefused { limit(place, hash, deadline) }
        replies.append(integer: isRefused ? 0 : 1)
    }

    /// TTL and its kin: −2 without a key, −1 without a deadline.
    func expiry(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let record = find(command.first, hash)?.record else { return replies.append(integer: -2) }
        guard record.form.contains(.expires) else { return replies.append(integer: -1) }
        let time = record.deadline &- (command.flags.contains(.absolute) ? 0 : now)
        if !command.flags.contains(.absolute) {
            moment.holds(through: command.flags.contains(.short) ? now &+ (time &+ 500) % 1_000 : now)
        }
        replies.append(integer: Int64(clamping: command.flags.contains(.short) ? (time &+ 500) / 1_000 : time))
    }

    mutating func persist(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = findToChange(command.first, hash), place.record.form.contains(.expires) else {
            return replies.append(integer: 0)
        }
        setDeadline(place, hash, 0)
        replies.append(integer: 1)
    }

    /// GETEX.
    mutating func getUntil(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        get(command, hash, &replies)
        guard let place = findToChange(command.first, hash), !place.record.form.contains(.hash) else { return }
        if command.count == 2 {
            limit(place, hash, deadline(command.amount, command.flags))
        } else if place.record.form.contains(.expires) {
            setDeadline(place, hash, 0)
        }
    }

    /// GETDEL.
    mutating func take(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        get(command, hash, &replies)
        guard let place = findToChange(command.first, hash), !place.record.form.contains(.hash) else { return }
        remove(place, hash)
    }

    // MARK: Locks: a key whose value only its holder knows

    /// The holder's key, if the value is right. Otherwise 0 or an error is the reply.
    private mutating func held(
        _ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter
    ) -> KeyValueTable.Place? {
        let place = findToChange(command.first, hash)
        if let place, place.record.form.contains(.hash) {
            replies.append(KeyValueError.wrongType)
            return nil
        }
        guard let place, bytesAreEqual(place.record.value, command.second) else {
            replies.append(integer: 0)
            return nil
        }
        return place
    }
    mutating func release(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = held(command, hash, &replies) else { return }
        remove(place, hash)
        replies.append(integer: 1)
    }
    mutating func extend(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let place = held(command, hash, &replies) else { return }
        let old = place.record.deadlineIfAny
        guard old != 0 || !command.flags.contains(.ifPresent) else { return replies.append(integer: 0) }
        var span = KeyValueCommand.number(command.third)
        if command.flags.contains(.adds), old != 0 {
            span = span.addingReportingOverflow(Int64(old - now)).partialValue
        }
        if span > 0 || !command.flags.contains(.sparesAtZero) { limit(place, hash, deadline(span, [])) }
        replies.append(integer: 1)
    }
}
