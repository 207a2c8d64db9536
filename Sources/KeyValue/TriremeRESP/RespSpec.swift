// One command as clients see it: how it is called, and what it does here.
import TriremeKeyValue

/// What a command does. The state machine executes those up to `eval`; the rest is answered by the front end.
enum RespVerb: UInt8 {
    /// Its arguments go into the log as they stand.
    case forward
    case set, setUntil, getUntil, setMany, add, addTo, subtract, range, overwrite, setFields, addToField
    case expire, scan, scanFields, flush, deleteIf, eval
    case multi, exec, discard, watch, unwatch
    case ping, echo, select, command, config, info, client, hello, quit, reset, auth, acl, script, time, role
    case readMode, readOnly, readWrite, cluster, asking
    case wait
    case openSession, runInSession, closeSession

    var isOnKeys: Bool { rawValue <= Self.eval.rawValue }
}

/// A command in the form in which Redis describes its own (`COMMAND`, `COMMAND DOCS`).
struct RespSpec {
    /// Which arguments are keys.
    enum Keys: UInt8 {
        case none, one, two, all, pairs
        /// The second argument says how many follow it.
        case counted
        /// Those of the command that begins at the fourth argument.
        case inner
        /// The same, but COMMAND names the inner command's first argument. For `inner`, a cluster library asks one node for the keys of
        /// each call, and fails once that node is gone.
        case innerFirst

        /// As COMMAND tells them. A negative one counts from the end; all are 0 where the places are not fixed.
        var places: (first: Int, last: Int, step: Int) {
            switch self {
            case .none, .counted, .inner: (0, 0, 0)
            case .one: (1, 1, 1)
            case .innerFirst: (5, 5, 1)
            case .two: (1, 2, 1)
            case .all: (1, -1, 1)
            case .pairs: (1, -1, 2)
            }
        }
    }

    struct Action {
        var verb: RespVerb
        var operation = KeyValueOperation.get
        var options: KeyValueFlags = []
        /// The arguments go into the log as they stand.
        static func log(_ operation: KeyValueOperation, _ options: KeyValueFlags = []) -> Action {
            Action(verb: .forward, operation: operation, options: options)
        }
        static func special(_ verb: RespVerb, _ options: KeyValueFlags = []) -> Action {
            Action(verb: verb, options: options)
        }
    }

    let name: String
    let action: Action
    /// Number of arguments, the name included; negative: at least.
    let arity: Int
    let flags: [String]
    let keys: Keys
    /// The version of Redis that had it first.
    let since: String
    /// What comes behind the name: words, in brackets those that may be absent.
    let syntax: String
    let summary: String
    var group = ""

    init(
        _ name: String, _ action: Action, _ arity: Int, _ flags: String, _ keys: Keys = .one, since: String,
        _ syntax: String, _ summary: String
    ) {
        self.name = name
        self.action = action
        self.arity = arity
        self.flags = flags.split(separator: " ").map(String.init)
        self.keys = keys
        self.since = since
        self.syntax = syntax
        self.summary = summary
    }

    private static func group(_ name: String, _ specs: [RespSpec]) -> [RespSpec] {
        specs.map {
            var spec = $0
            spec.group = name
            return spec
        }
    }
    /// Those of a cluster without shards.
    static let standalone: [RespSpec] =
        group("string", strings) + group("generic", keys) + group("hash", hashes) + group("transactions", transactions)
        + group("scripting", scripts) + group("connection", connections) + group("server", server + sessions)
    static let all: [RespSpec] = standalone + group("cluster", cluster)
}
