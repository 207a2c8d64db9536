// What commands of the key-value service do. The numbers are in the log, and so for ever.
//
// What RESP uses for each command is public and inlinable, since the compiler does not inline `package` declarations across modules.

/// What a command does. Everything that Redis spells in several ways is one thing here: INCR, DECR and DECRBY are `add`.
public enum KeyValueOperation: UInt8, Sendable {
    case get = 1
    case set = 2
    case delete = 3
    case exists = 4
    case add = 5
    case append = 6
    case valueLength = 7
    case getMany = 8
    case setMany = 9
    case count = 10
    case removeAll = 11

    // Writes from here on are executed once version 2 of the state machine is in force.

    /// Its arguments are encoded commands: all of them, or none where one `unchanged` does not hold.
    case transaction = 12
    /// Within a transaction: a key, and the stamp that it must still have (``KeyValueWatches``).
    case unchanged = 13
    /// WATCH. The reply is a stamp of eight bytes for each key. It counts as a read, but from version 8 on it must go through the log.
    case fingerprint = 14
    /// Within a transaction: a reply that the front end has given already.
    case say = 15
    /// Has time go on, and removes what has expired. The reply is the agreed time in milliseconds, and a byte: whether more is to be removed.
    /// From version 4 on a tenth byte follows: every partition has its timer now.
    case tick = 16
    /// Key, value, time.
    case setUntil = 17
    /// Key, time.
    case expire = 18
    case expiry = 19
    case persist = 20
    /// Key, and a time unless the key is to stay for ever.
    case getUntil = 21
    case take = 22
    /// Key, and a number in decimal digits.
    case addDecimal = 23
    /// Key, first and last place in one argument.
    case range = 24
    /// Key, place, bytes.
    case overwrite = 25
    case type = 26
    /// Cursor and number of keys to look at in one argument, pattern, type.
    case scan = 27
    /// Pattern.
    case keys = 28
    case anyKey = 29
    /// Old and new key.
    case rename = 30
    case setManyIfAbsent = 31
    /// Key, value: removes the key where it has that value.
    case release = 32
    /// Key, value, time: the key expires then where it has that value.
    case extend = 33

    // Hashes. The key comes first.

    /// Fields and values by turns.
    case setFields = 34
    case getFields = 35
    /// Perhaps with a pattern.
    case allFields = 36
    case removeFields = 37
    case countFields = 38
    case addToField = 39
    case addDecimalToField = 40
    case fieldLength = 41

    /// Key, value, time (0: none), and the value that the key must have. From version 3 on.
    case setIfEqual = 42
    /// A member, and the bytes that it allows each partition, in one argument. See ``KeyValueQuota``.
    case limit = 43

    /// Reads change nothing, so replicas that nobody waits on skip them.
    @inlinable @inline(__always) public var isRead: Bool {
        switch self {
        case .get, .exists, .valueLength, .getMany, .count, .unchanged, .fingerprint, .say, .expiry, .range, .type,
            .scan,
            .keys, .anyKey, .getFields, .allFields, .countFields, .fieldLength:
            true
        default: false
        }
    }

    /// Whether it reads keys that it does not name.
    @inlinable @inline(__always) public var readsAllKeys: Bool {
        self == .count || self == .scan || self == .keys || self == .anyKey
    }

    /// The version of the state machine from which it is executed. A program that knows less would leave the state otherwise.
    var firstVersion: Int {
        if self == .limit { return KeyValueQuota.firstVersion }
        return self == .setIfEqual ? 3 : rawValue > Self.removeAll.rawValue && !isRead && self != .tick ? 2 : 1
    }

    /// Whether the first argument is the only key, so that one partition has all that the command touches.
    @inlinable @inline(__always) public var hasOneKey: Bool {
        switch self {
        case .delete, .exists, .getMany, .setMany, .count, .removeAll, .transaction, .fingerprint, .say, .tick, .scan,
            .keys,
            .anyKey, .rename, .setManyIfAbsent, .limit:
            false
        default: true
        }
    }

    /// Whether a command of version 2 may have so many arguments, given the length of each.
    func takes(_ count: Int, _ length: (Int) -> Int) -> Bool {
        switch self {
        case .tick, .anyKey: count == 0
        case .say, .expiry, .persist, .take, .type, .keys, .countFields: count == 1
        case .release, .addDecimal, .fieldLength, .rename: count == 2
        case .unchanged, .expire: count == 2 && length(1) == 8
        case .getUntil: count == 1 || count == 2 && length(1) == 8
        case .setUntil, .extend, .addToField: count == 3 && length(2) == 8
        case .setIfEqual: count == 4 && length(2) == 8
        case .overwrite: count == 3 && length(1) == 8
        case .range: count == 2 && length(1) == 16
        case .addDecimalToField: count == 3
        case .limit: count == 1 && length(0) == 16
        case .scan: count == 3 && length(0) == 16
        case .setManyIfAbsent: count >= 2 && count % 2 == 0
        case .setFields: count >= 3 && count % 2 == 1
        case .getFields, .removeFields: count >= 2
        case .allFields: count == 1 || count == 2
        case .fingerprint, .transaction: count >= 1
        default: false
        }
    }
}

/// Conditions and wishes of a command. Bits mean different things to different operations.
public struct KeyValueFlags: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Only when the key (or field) is absent; of `expire`, when it has no deadline.
    @inlinable public static var ifAbsent: Self { Self(rawValue: 1) }
    /// Only when the key is there; of `expire` and `extend`, when it has a deadline.
    @inlinable public static var ifPresent: Self { Self(rawValue: 2) }
    /// Reply with the old value.
    @inlinable public static var returnOld: Self { Self(rawValue: 4) }
    /// The key's deadline stays.
    @inlinable public static var keepDeadline: Self { Self(rawValue: 8) }
    /// The time is one since 1970, and not from now on.
    @inlinable public static var absolute: Self { Self(rawValue: 16) }
    /// The reply has its other form: 1 or 0 for OK or null, OK for a number, seconds for milliseconds.
    @inlinable public static var short: Self { Self(rawValue: 32) }
    /// The client speaks RESP3.
    @inlinable public static var resp3: Self { Self(rawValue: 128) }

    // Of `expire`.
    @inlinable public static var ifLater: Self { Self(rawValue: 4) }
    @inlinable public static var ifEarlier: Self { Self(rawValue: 8) }
    // Of `extend`: the time is added to what the key has left; a time of 0 or less changes nothing instead of removing the key.
    @inlinable public static var adds: Self { Self(rawValue: 4) }
    @inlinable public static var sparesAtZero: Self { Self(rawValue: 8) }
    // Of `scan`.
    @inlinable public static var hasPattern: Self { Self(rawValue: 1) }
    @inlinable public static var hasType: Self { Self(rawValue: 2) }
    /// The cursor is a range, and the reply has so many of its keys; with `short`, how many it has. An earlier release takes it for a read, too.
    @inlinable public static var ofRange: Self { Self(rawValue: 4) }
    // Of `getFields` and `allFields`.
    @inlinable public static var single: Self { Self(rawValue: 1) }
    @inlinable public static var namesOnly: Self { Self(rawValue: 1) }
    @inlinable public static var valuesOnly: Self { Self(rawValue: 2) }
    @inlinable public static var asScan: Self { Self(rawValue: 4) }
    /// A cursor and a count precede the pattern. They share its argument, so that an earlier release takes the command for a read, too.
    @inlinable public static var hasPage: Self { Self(rawValue: 8) }
}
