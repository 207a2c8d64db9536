// The scripts with which libraries release and extend their locks. They are recognised by what they say, since no others are executed here.
import TriremeEncryption
import TriremeKeyValue

/// What such a script does.
enum RespLockScript: Equatable {
    /// Removes the key where it has the value.
    case release
    /// Has the key expire so much later where it has the value.
    case extend(KeyValueFlags, isSeconds: Bool = false)
    /// The same; the third argument says whether the time is added ("0") to what the key has left.
    case extendOrAdd(KeyValueFlags)
}

/// The scripts that one event loop knows by their hashes. Redis forgets them when it ends, and libraries send them again then.
struct RespScripts {
    private var byHash: [String: RespLockScript] = [:]
    /// More than these only differ in blanks and comments.
    private static let most = 1_000

    func find(hash: UnsafeRawBufferPointer) -> RespLockScript? {
        byHash[String(decoding: hash, as: UTF8.self).lowercased()]
    }
    /// What a script does, and its hash. EVALSHA knows it from now on.
    mutating func add(_ text: UnsafeRawBufferPointer) -> (script: RespLockScript, hash: String)? {
        guard let script = Self.known[Self.essence(text)] else { return nil }
        let hash = Cryptography.sha1Text(text)
        if byHash.count >= Self.most { byHash = [:] }
        byHash[hash] = script
        return (script, hash)
    }
    mutating func add(_ others: RespScripts) { byHash.merge(others.byHash) { own, _ in own } }
    mutating func removeAll() { byHash = [:] }

    // MARK: Recognition

    private static let known: [[UInt8]: RespLockScript] = {
        let isHeld = "local token = redis.call('get', KEYS[1]) if not token or token ~= ARGV[1] then return 0 end "
        let readsTime = """
            local expiration = redis.call('pttl', KEYS[1]) if not expiration then expiration = 0 end
            if expiration < 0 then return 0 end
            local newttl = ARGV[2] if ARGV[3] == '0' then newttl = ARGV[2] + expiration end

            """
        func ifHeld(_ call: String) -> String {
            "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(\(call)) else return 0 end"
        }
        let scripts: [(String, RespLockScript)] = [
            (isHeld + "redis.call('del', KEYS[1]) return 1", .release),
            (isHeld + readsTime + "redis.call('pexpire', KEYS[1], newttl) return 1", .extendOrAdd(.ifPresent)),
            (
                isHeld + readsTime
                    + "if tonumber(newttl) <= 0 then return 1 end redis.call('pexpire', KEYS[1], newttl) return 1",
                .extendOrAdd([.ifPresent, .sparesAtZero])
            ),
            (isHeld + "redis.call('pexpire', KEYS[1], ARGV[2]) return 1", .extend([])),
            (
                isHeld + "if tonumber(ARGV[2]) > 0 then redis.call('pexpire', KEYS[1], ARGV[2]) end return 1",
                .extend(.sparesAtZero)
            ),
            (ifHeld("'del', KEYS[1]"), .release), (ifHeld("'unlink', KEYS[1]"), .release),
            (ifHeld("'pexpire', KEYS[1], ARGV[2]"), .extend([])),
            (ifHeld("'expire', KEYS[1], ARGV[2]"), .extend([], isSeconds: true)),
        ]
        return Dictionary(
            uniqueKeysWithValues: scripts.map { text, script in (Array(text.utf8).withUnsafeBytes(essence), script) })
    }()

    /// A script without comments, and without blanks but between words; strings in single quotes and lower case.
    private static func essence(_ text: UnsafeRawBufferPointer) -> [UInt8] {
        func isWord(_ byte: UInt8) -> Bool {
            byte | 0x20 >= 97 && byte | 0x20 <= 122 || byte >= 48 && byte <= 57 || byte == 95
        }
        var essence: [UInt8] = []
        var isBehindBlank = false
        var at = 0
        while at < text.count {
            let byte = text[at]
            at += 1
            if byte == UInt8(ascii: "-"), at < text.count, text[at] == byte {
                while at < text.count, text[at] != 10 { at += 1 }
            } else if byte <= 32 || byte == UInt8(ascii: ";") {
                isBehindBlank = true
            } else if byte == UInt8(ascii: "'") || byte == UInt8(ascii: "\"") {
                essence.append(39)
                while at < text.count, text[at] != byte {
                    essence.append(text[at] &- 65 < 26 ? text[at] | 0x20 : text[at])
                    at += 1
                }
                essence.append(39)
                at += 1
                isBehindBlank = false
            } else {
                if isBehindBlank, let last = essence.last, isWord(last), isWord(byte) { essence.append(32) }
                essence.append(byte)
                isBehindBlank = false
            }
        }
        return essence
    }
}
