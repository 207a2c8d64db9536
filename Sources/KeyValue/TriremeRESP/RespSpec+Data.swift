// The commands on keys and values. What they have in common with Redis's, arity and flags, is as there.

extension RespSpec {
    private static let writes = "write denyoom fast"

    static let strings: [RespSpec] = [
        RespSpec("get", .log(.get), 2, "readonly fast", since: "1.0.0", "key", "The value of a key"),
        RespSpec(
            "set", .special(.set), -3, "write denyoom", since: "1.0.0",
            "key value [NX|XX|IFEQ value] [GET] [EX seconds|PX milliseconds|EXAT time|PXAT time|KEEPTTL]",
            "Gives a key a value"),
        RespSpec(
            "setnx", .log(.set, [.ifAbsent, .short]), 3, writes, since: "1.0.0", "key value",
            "Gives a key a value if it has none"),
        RespSpec(
            "setex", .special(.setUntil, .short), 4, "write denyoom", since: "2.0.0", "key seconds value",
            "Gives a key a value for some seconds"),
        RespSpec(
            "psetex", .special(.setUntil), 4, "write denyoom", since: "2.6.0", "key milliseconds value",
            "Gives a key a value for some milliseconds"),
        RespSpec(
            "getset", .log(.set, .returnOld), 3, writes, since: "1.0.0", "key value",
            "Gives a key a value, and returns the old one"),
        RespSpec("getdel", .log(.take), 2, "write fast", since: "6.2.0", "key", "Removes a key, and returns its value"),
        RespSpec(
            "getex", .special(.getUntil), -2, "write fast", since: "6.2.0",
            "key [EX seconds|PX milliseconds|EXAT time|PXAT time|PERSIST]",
            "The value of a key, which gets another deadline"),
        RespSpec("append", .log(.append), 3, writes, since: "2.0.0", "key value", "Adds to the end of a value"),
        RespSpec("strlen", .log(.valueLength), 2, "readonly fast", since: "2.2.0", "key", "The length of a value"),
        RespSpec("incr", .special(.add), 2, writes, since: "1.0.0", "key", "Adds one to a number"),
        RespSpec("decr", .special(.add, .short), 2, writes, since: "1.0.0", "key", "Takes one from a number"),
        RespSpec("incrby", .special(.addTo), 3, writes, since: "1.0.0", "key amount", "Adds to a number"),
        RespSpec("decrby", .special(.subtract), 3, writes, since: "1.0.0", "key amount", "Takes from a number"),
        RespSpec(
            "incrbyfloat", .log(.addDecimal), 3, writes, since: "2.6.0", "key amount", "Adds to a number with decimals"),
        RespSpec("getrange", .special(.range), 4, "readonly", since: "2.4.0", "key first last", "A part of a value"),
        RespSpec("substr", .special(.range), 4, "readonly", since: "1.0.0", "key first last", "A part of a value"),
        RespSpec(
            "setrange", .special(.overwrite), 4, "write denyoom", since: "2.2.0", "key place value",
            "Overwrites a part of a value"),
        RespSpec(
            "mget", .log(.getMany), -2, "readonly fast", .all, since: "1.0.0", "key…", "The values of several keys"),
        RespSpec(
            "mset", .special(.setMany), -3, "write denyoom", .pairs, since: "1.0.1", "key value…",
            "Gives several keys values"),
        RespSpec(
            "msetnx", .special(.setMany, .ifAbsent), -3, "write denyoom", .pairs, since: "1.0.1", "key value…",
            "Gives several keys values if none of them has one"),
    ]

    static let keys: [RespSpec] = [
        RespSpec(
            "delex", .special(.deleteIf), -2, "write fast", since: "8.4.0", "key [IFEQ value]",
            "Removes a key, if it has that value"),
        RespSpec("del", .log(.delete), -2, "write", .all, since: "1.0.0", "key…", "Removes keys"),
        RespSpec("unlink", .log(.delete), -2, "write fast", .all, since: "4.0.0", "key…", "Removes keys"),
        RespSpec(
            "exists", .log(.exists), -2, "readonly fast", .all, since: "1.0.0", "key…", "How many of the keys there are"
        ),
        RespSpec(
            "touch", .log(.exists), -2, "readonly fast", .all, since: "3.2.1", "key…", "How many of the keys there are"),
        RespSpec(
            "expire", .special(.expire, .short), -3, "write fast", since: "1.0.0", "key seconds [NX|XX|GT|LT]",
            "Removes a key after some seconds"),
        RespSpec(
            "pexpire", .special(.expire), -3, "write fast", since: "2.6.0", "key milliseconds [NX|XX|GT|LT]",
            "Removes a key after some milliseconds"),
        RespSpec(
            "expireat", .special(.expire, [.short, .absolute]), -3, "write fast", since: "1.2.0",
            "key time [NX|XX|GT|LT]", "Removes a key at a time in seconds since 1970"),
        RespSpec(
            "pexpireat", .special(.expire, .absolute), -3, "write fast", since: "2.6.0", "key time [NX|XX|GT|LT]",
            "Removes a key at a time in milliseconds since 1970"),
        RespSpec(
            "ttl", .log(.expiry, .short), 2, "readonly fast", since: "1.0.0", "key", "How many seconds a key has left"),
        RespSpec(
            "pttl", .log(.expiry), 2, "readonly fast", since: "2.6.0", "key", "How many milliseconds a key has left"),
        RespSpec(
            "expiretime", .log(.expiry, [.short, .absolute]), 2, "readonly fast", since: "7.0.0", "key",
            "When a key expires, in seconds since 1970"),
        RespSpec(
            "pexpiretime", .log(.expiry, .absolute), 2, "readonly fast", since: "7.0.0", "key",
            "When a key expires, in milliseconds since 1970"),
        RespSpec("persist", .log(.persist), 2, "write fast", since: "2.2.0", "key", "Has a key stay for ever"),
        RespSpec(
            "type", .log(.type), 2, "readonly fast", since: "1.0.0", "key", "What a key has: string, hash or none"),
        RespSpec("keys", .log(.keys), 2, "readonly", .none, since: "1.0.0", "pattern", "All keys that match a pattern"),
        RespSpec(
            "scan", .special(.scan), -2, "readonly", .none, since: "2.8.0",
            "cursor [MATCH pattern] [COUNT count] [TYPE type]", "Some of all keys, and where to go on"),
        RespSpec("randomkey", .log(.anyKey), 1, "readonly", .none, since: "1.0.0", "", "One of the keys"),
        RespSpec("rename", .log(.rename), 3, "write", .two, since: "1.0.0", "key newkey", "Gives a value another key"),
        RespSpec(
            "renamenx", .log(.rename, .ifAbsent), 3, "write fast", .two, since: "1.0.0", "key newkey",
            "Gives a value another key if that is free"),
        RespSpec(
            "wait", .special(.wait), 3, "blocking", .none, since: "3.0.0", "replicas milliseconds",
            "Waits until so many other replicas hold what this connection wrote"),
    ]

    static let hashes: [RespSpec] = [
        RespSpec("hset", .special(.setFields), -4, writes, since: "2.0.0", "key field value…", "Sets fields of a hash"),
        RespSpec(
            "hmset", .special(.setFields, .short), -4, writes, since: "2.0.0", "key field value…",
            "Sets fields of a hash"),
        RespSpec(
            "hsetnx", .special(.setFields, .ifAbsent), 4, writes, since: "2.0.0", "key field value",
            "Sets a field of a hash if that has none of the name"),
        RespSpec(
            "hget", .log(.getFields, .single), 3, "readonly fast", since: "2.0.0", "key field", "A field of a hash"),
        RespSpec("hmget", .log(.getFields), -3, "readonly fast", since: "2.0.0", "key field…", "Some fields of a hash"),
        RespSpec(
            "hgetall", .log(.allFields), 2, "readonly", since: "2.0.0", "key", "All fields of a hash with their names"),
        RespSpec(
            "hkeys", .log(.allFields, .namesOnly), 2, "readonly", since: "2.0.0", "key", "The names of a hash's fields"),
        RespSpec(
            "hvals", .log(.allFields, .valuesOnly), 2, "readonly", since: "2.0.0", "key",
            "The values of a hash's fields"),
        RespSpec("hlen", .log(.countFields), 2, "readonly fast", since: "2.0.0", "key", "How many fields a hash has"),
        RespSpec(
            "hdel", .log(.removeFields), -3, "write fast", since: "2.0.0", "key field…", "Removes fields of a hash"),
        RespSpec(
            "hexists", .log(.fieldLength, .short), 3, "readonly fast", since: "2.0.0", "key field",
            "Whether a hash has a field"),
        RespSpec(
            "hstrlen", .log(.fieldLength), 3, "readonly fast", since: "3.2.0", "key field", "The length of a field"),
        RespSpec(
            "hincrby", .special(.addToField), 4, writes, since: "2.0.0", "key field amount",
            "Adds to a number in a field"),
        RespSpec(
            "hincrbyfloat", .log(.addDecimalToField), 4, writes, since: "2.6.0", "key field amount",
            "Adds to a number with decimals in a field"),
        RespSpec(
            "hscan", .special(.scanFields), -3, "readonly", since: "2.8.0", "key cursor [MATCH pattern] [COUNT count]",
            "The fields of a hash that match a pattern"),
    ]
}
