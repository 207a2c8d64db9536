// Words within commands.

/// As ``RespCommandTable/word(_:)`` gives them.
enum RespOption {
    static let nx = word("nx")
    static let xx = word("xx")
    static let ifeq = word("ifeq")
    static let gt = word("gt")
    static let lt = word("lt")
    static let get = word("get")
    static let ex = word("ex")
    static let px = word("px")
    static let exat = word("exat")
    static let pxat = word("pxat")
    static let keepttl = word("keepttl")
    static let persist = word("persist")
    static let async = word("async")
    static let sync = word("sync")
    static let match = word("match")
    static let count = word("count")
    static let type = word("type")
    static let docs = word("docs")
    static let info = word("info")
    static let list = word("list")
    static let getkeys = word("getkeys")
    static let help = word("help")
    static let setinfo = word("setinfo")
    static let setname = word("setname")
    static let getname = word("getname")
    static let id = word("id")
    static let kill = word("kill")
    static let addr = word("addr")
    static let laddr = word("laddr")
    static let user = word("user")
    static let skipme = word("skipme")
    static let yes = word("yes")
    static let noevict = word("no-evict")
    static let notouch = word("no-touch")
    static let auth = word("auth")
    static let whoami: UInt64 = word("whoami")
    static let load = word("load")
    static let exists = word("exists")
    static let flush = word("flush")

    private static func word(_ text: String) -> UInt64 {
        Array(text.utf8).withUnsafeBytes { RespCommandTable.word($0) }
    }
}
