// The commands on connections, transactions and the service itself.

extension RespSpec {
    static let transactions: [RespSpec] = [
        RespSpec("multi", .special(.multi), 1, "noscript fast", .none, since: "1.2.0", "", "Begins a transaction"),
        RespSpec("exec", .special(.exec), 1, "noscript", .none, since: "1.2.0", "", "Executes a transaction"),
        RespSpec("discard", .special(.discard), 1, "noscript fast", .none, since: "2.0.0", "", "Forgets a transaction"),
        RespSpec(
            "watch", .special(.watch), -2, "noscript fast", .all, since: "2.2.0", "key…",
            "Has the next transaction executed only if nobody writes these keys"),
        RespSpec(
            "unwatch", .special(.unwatch), 1, "noscript fast", .none, since: "2.2.0", "",
            "Forgets the keys that are watched"),
    ]

    static let scripts: [RespSpec] = [
        RespSpec(
            "eval", .special(.eval), -3, "noscript movablekeys", .counted, since: "2.6.0",
            "script numkeys [key…] [argument…]", "Releases or extends a lock, if that is what the script does"),
        RespSpec(
            "evalsha", .special(.eval, .short), -3, "noscript movablekeys", .counted, since: "2.6.0",
            "sha1 numkeys [key…] [argument…]", "The same by the script's hash"),
        RespSpec(
            "script", .special(.script), -2, "noscript", .none, since: "2.6.0", "LOAD|EXISTS|FLUSH [argument…]",
            "Which scripts EVALSHA knows"),
    ]

    /// Redis has none of these.
    static let sessions: [RespSpec] = [
        RespSpec(
            "session.open", .special(.openSession), 2, "write noscript", .none, since: "1.0.0", "idle-milliseconds",
            "Opens a session, whose commands are executed once"),
        RespSpec(
            "session.run", .special(.runInSession), -5, "write noscript movablekeys", .inner, since: "1.0.0",
            "id number oldest-unanswered command [argument…]",
            "Executes a command, unless the session has executed that number"),
        RespSpec(
            "session.exec", .special(.runInSession), -6, "write noscript", .innerFirst, since: "1.0.0",
            "id number oldest-unanswered command key [argument…]",
            "As SESSION.RUN, with its key at a fixed place for cluster libraries"),
        RespSpec(
            "session.close", .special(.closeSession), 2, "write noscript", .none, since: "1.0.0", "id", "Ends a session"
        ),
    ]

    static let connections: [RespSpec] = [
        RespSpec("ping", .special(.ping), -1, "fast", .none, since: "1.0.0", "[message]", "Answers"),
        RespSpec("echo", .special(.echo), 2, "fast", .none, since: "1.0.0", "message", "Returns the message"),
        RespSpec("select", .special(.select), 2, "fast", .none, since: "1.0.0", "index", "Takes 0, the only database"),
        RespSpec(
            "hello", .special(.hello), -1, "fast no_auth", .none, since: "6.0.0",
            "[protover] [AUTH username password] [SETNAME name]", "Chooses RESP2 or RESP3"),
        RespSpec(
            "readmode", .special(.readMode), 2, "fast", .none, since: "1.0.0", "LOCAL|LINEARIZABLE",
            "Chooses this connection's reads: local ones need no quorum, and may be stale"),
        RespSpec(
            "readonly", .special(.readOnly), 1, "fast", .none, since: "3.0.0", "",
            "Does nothing, since every replica is a master"),
        RespSpec(
            "readwrite", .special(.readWrite), 1, "fast", .none, since: "3.0.0", "",
            "Makes this connection's reads linearizable again"),
        RespSpec("quit", .special(.quit), -1, "fast no_auth", .none, since: "1.0.0", "", "Ends the connection"),
        RespSpec(
            "reset", .special(.reset), 1, "fast no_auth", .none, since: "6.2.0", "",
            "Makes the connection as good as new"),
        RespSpec(
            "auth", .special(.auth), -2, "fast no_auth", .none, since: "1.0.0", "[username] password",
            "Authenticates the connection"),
        RespSpec(
            "client", .special(.client), -2, "admin", .none, since: "2.4.0",
            "ID|INFO|LIST|KILL|GETNAME|SETNAME|SETINFO [argument…]", "Connections"),
    ]

    static let cluster: [RespSpec] = [
        RespSpec(
            "cluster", .special(.cluster), -2, "", .none, since: "3.0.0",
            "SLOTS|SHARDS|NODES|INFO|KEYSLOT|COUNTKEYSINSLOT|GETKEYSINSLOT|MYID|MYSHARDID [argument…]",
            "The shards, their keys and their nodes"),
        RespSpec(
            "asking", .special(.asking), 1, "fast", .none, since: "3.0.0", "", "Does nothing, since no node answers ASK"
        ),
    ]

    static let server: [RespSpec] = [
        RespSpec("dbsize", .log(.count), 1, "readonly fast", .none, since: "1.0.0", "", "How many keys there are"),
        RespSpec("flushall", .special(.flush), -1, "write", .none, since: "1.0.0", "[ASYNC|SYNC]", "Removes all keys"),
        RespSpec("flushdb", .special(.flush), -1, "write", .none, since: "1.0.0", "[ASYNC|SYNC]", "Removes all keys"),
        RespSpec(
            "command", .special(.command), -1, "", .none, since: "2.8.13", "[COUNT|DOCS|GETKEYS|INFO|LIST] [name…]",
            "Describes the commands"),
        RespSpec(
            "config", .special(.config), -2, "admin", .none, since: "2.0.0", "GET pattern…",
            "Settings as Redis names them"),
        RespSpec("acl", .special(.acl), -2, "admin", .none, since: "6.0.0", "WHOAMI", "The user of this connection"),
        RespSpec("info", .special(.info), -1, "", .none, since: "1.0.0", "[section…]", "Figures of this replica"),
        RespSpec("time", .special(.time), 1, "fast", .none, since: "2.6.0", "", "The time that the replicas agree on"),
        RespSpec(
            "role", .special(.role), 1, "fast", .none, since: "2.8.12", "",
            "Always master, since every replica takes writes"),
    ]
}
