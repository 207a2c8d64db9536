// The state machine of the key-value service: strings and hashes under string keys. Called by the thread that executes.
import Trireme

/// Keys and values of any bytes, with the operations of ``KeyValueOperation``; replies are RESP.
///
/// Nothing is allocated or reference-counted for a command once the memory has grown to the size of the data. Cost of a
/// short command at ten million keys: about 0.1 µs, for three cache misses that overlap with the work on earlier commands.
///
/// *Time* is the agreed time of the batch. A key whose deadline has passed is as good as absent. Its record is removed by the next command that
/// would change it, or bit by bit by the timer and the commands after it: always by the same ones, so that all replicas have the same records.
package struct KeyValueStore: StateMachine, ~Copyable {
    var table = KeyValueTable()
    var arena = KeyValueArena()
    var deadlines = KeyValueDeadlines()
    var largeHashes = KeyValueLargeHashes()
    let fieldMemory: KeyValueFieldMemory = KeyValueFieldMemory()
    /// Whether this store has executed a command of version 4. It is replicated state: snapshots have it.
    var hasTimer = false
    /// Records with this deadline or a later one stay when they have expired, since a transaction has seen some of them alive ◆.
    var keepsDeadlinesFrom: UInt64 = .max
    var limits: KeyValueLimits
    var quota: KeyValueQuota = KeyValueQuota()
    var watches: KeyValueWatches = KeyValueWatches()
    package static var usualSeed: UInt64 { 0x5452_4952_454D_4531 }
    private let seed: UInt64
    /// The sum of the records' digests: it depends on what is there, not on how it came there.
    var sum: UInt64 = 0
    /// Bytes of pieces and slots in use. Depends on the state alone, so that replicas refuse alike.
    package internal(set) var usedBytes = 0
    /// The snapshot that is being written, if one is (KeyValueStore+Snapshot.swift).
    var cursor = KeyValueCursor()
    /// What is given back to the system bit by bit.
    var waste = KeyValueWaste()
    var rangeSizes: KeyValueRangeSizes
    /// Of its shard's `Participant`; `nil` in a store that is not a shard.
    var epochSum: Int?
    /// While a stream leaves.
    var journal: ChangeJournal?
    /// ``removeAll()`` sets it.
    var wasEmptied: Bool = false
    /// The restore that is under way.
    var restoring = KeyValueRestore()
    let figures: KeyValueFigures?
    /// Those of ``figures``, which keeps them alive.
    let sizes: KeyValueSizes?

    let moment = KeyValueMoment()
    var now: UInt64 { moment.now }
    var version: Int { moment.version }
    var valueBytesMaximum: Int { moment.valueBytesMaximum }

    /// An empty store. `limits` and `seed` must be the same at all replicas.
    ///
    /// - Parameter figures: is told what INFO shows.
    package init(
        limits: KeyValueLimits = KeyValueLimits(), seed: UInt64 = KeyValueStore.usualSeed,
        figures: KeyValueFigures? = nil, isShard: Bool = false
    ) {
        rangeSizes = KeyValueRangeSizes(isKept: isShard)
        epochSum = isShard ? 0 : nil
        precondition(limits.keyBytes <= KeyValueRecord.keyBytesMaximum, "a record has no room for so long a key")
        self.limits = limits
        self.seed = seed
        self.figures = figures
        sizes = figures?.sizes
    }

    package var count: Int { table.count }
    package var digest: UInt64 { Self.digest(sum: sum, count: table.count) &+ quota.digest &+ watches.digest }
    static func digest(sum: UInt64, count: Int) -> UInt64 { sum &+ UInt64(count) &* 0x9E37_79B9_7F4A_7C15 }
    /// Bytes that the values' memory was given by the system.
    package var reservedBytes: Int { arena.reservedBytes + fieldMemory.reservedBytes }
    /// Version 2 has deadlines, transactions, hashes, and longer values. Version 3 has SET IFEQ, and counts a field that one HSET names twice once.
    /// Version 4 has the timer, large hashes, and values of 16 MiB. Version 8 has ``KeyValueWatches``. Versions 5 to 7 add only to ``KeyValueShard``.
    /// Version 9 has ``KeyValueForm/inBlocks``.
    package var newestVersion: Int { KeyValueLimits.newestVersion }

    package mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        if !waste.isEmpty { waste.release() }
        beginChanges(batch)
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = batch.commands
            var lookahead = KeyValueLookahead($0, skipsReads: !replies.isWanted)
            while let entry = lookahead.next(from: &commands, self) { execute(entry.command, entry.hash, &replies) }
        }
        tellFigures()
    }
    func tellFigures() {
        figures?.set(
            keys: table.count - rangeSizes.hiddenKeys,
            expiring: min(deadlines.count, table.count - rangeSizes.hiddenKeys), usedBytes: usedBytes)
    }

    mutating func beginChanges(_ batch: borrowing CommandBatch) {
        begin(batch)
        if batch.version >= 4, batch.count > 0 { hasTimer = true }
    }
    /// What the commands of this batch see.
    func begin(_ batch: borrowing CommandBatch) {
        moment.begin(timestamp: batch.timestamp, version: batch.version, limits: limits)
    }

    @inline(__always)
    func hash(_ key: UnsafeRawBufferPointer) -> UInt64 {
        KeyValueTable.nonZero(KeyValueHash.hash(key, seed: seed))
    }

    @inline(__always)
    mutating func execute(_ command: KeyValueCommand?, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard let command else { return replies.write(KeyValueError.malformed) }
        removeSomeExpired()
        if command.operation.isRead {
            if command.operation == .fingerprint { watch(keysOf: command) }
            guard replies.isWanted else { return }
        }
        if command.operation == .set, command.flags.isEmpty, setInPlace(command, hash) {
            return replies.write("+OK\r\n")
        }
        respond(to: command, hash, &replies)
    }

    @inline(never)
    mutating func watch(keysOf command: KeyValueCommand) { command.visitKeys { watch($0) } }

    /// Every replica does this for a WATCH in the log, also if another one replies ◆.
    mutating func watch(_ key: UnsafeRawBufferPointer) {
        if version >= KeyValueWatches.firstVersion { watches.watch(hash(key), range: KeyRange.of(key), at: now) }
    }

    @inline(never)
    private mutating func respond(to command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        if command.operation.hasOneKey {
            run(command, hash, &replies)
        } else {
            withUnsafeMutablePointer(to: &self) { store in
                withUnsafePointer(to: store) { KeyValueStores($0, count: 1).run(command, &replies) }
            }
        }
        replies.finish()
    }

    /// A command with one key. Its reply is not finished: it may be one of several in a transaction.
    @inline(__always)
    mutating func run(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        switch command.operation {
        case .get: get(command, hash, &replies)
        case .set: set(command, hash, &replies)
        case .add: add(command, hash, &replies)
        case .append: append(command, hash, &replies)
        default: runRare(command, hash, &replies)
        }
    }

    @inline(never)
    private mutating func runRare(_ command: KeyValueCommand, _ hash: UInt64, _ replies: inout ReplyWriter) {
        guard version >= command.operation.firstVersion else { return replies.append(KeyValueError.tooNew) }
        switch command.operation {
        case .setUntil: setUntil(command, hash, &replies)
        case .setIfEqual: setIfEqual(command, hash, &replies)
        case .expire: expire(command, hash, &replies)
        case .persist: persist(command, hash, &replies)
        case .getUntil: getUntil(command, hash, &replies)
        case .take: take(command, hash, &replies)
        case .release: release(command, hash, &replies)
        case .extend: extend(command, hash, &replies)
        case .addDecimal: addDecimal(command, hash, &replies)
        case .overwrite: overwrite(command, hash, &replies)
        case .setFields: setFields(command, hash, &replies)
        case .removeFields: removeFields(command, hash, &replies)
        case .addToField: addToField(command, hash, &replies)
        case .addDecimalToField: addDecimalToField(command, hash, &replies)
        default: read(command, hash, &replies)
        }
    }
}
