// The message by which two members show each other that they hold a secret, and that they run now.
import TriremeCore

/// A question that only a running member can repeat: the asker's salt, and how many starts of that member it has admitted.
struct Challenge: Equatable {
    var salt: Salt = Salt(low: 0, high: 0)
    var round: UInt64 = 0
}

///     0 round u64 | 8 echoed salt | 24 echoed round u64 | 32 next counter of batches u64 | 40 flags u16 | 42 secret in use u16
///     44 zero u32 | 48 the numbers of up to 8 secrets u16
///
/// A later release may append fields.
struct Greeting {
    static let bytes: Int = 64

    /// With the message's salt, the sender's challenge.
    var round: UInt64
    /// The receiver's challenge, as far as the sender knows it.
    var echo: Challenge
    /// Whether the sender has admitted the start that ``echo`` names, and hears it.
    var hasAdmitted: Bool
    /// The sender encrypted all batches below this before it greeted.
    var nextBatchCounter: UInt64
    var keys: HeldKeys

    func write(to bytes: UnsafeMutableRawPointer) {
        bytes.store(round, at: 0)
        echo.salt.write(to: bytes, at: 8)
        bytes.store(echo.round, at: 24)
        bytes.store(nextBatchCounter, at: 32)
        bytes.store((hasAdmitted ? 1 : 0) | (keys.isRequired ? 2 : 0) | UInt64(keys.inUse) << 16, at: 40)
        for place in keys.numbers.indices { bytes.store(keys.numbers[place], at: 48 + 2 * place) }
    }
}

extension Greeting {
    init?(reading body: RawSpan) {
        guard body.byteCount >= Self.bytes else { return nil }
        var keys = HeldKeys(inUse: body.word16(42), isRequired: body.word16(40) & 2 != 0)
        for place in keys.numbers.indices { keys.numbers[place] = body.word16(48 + 2 * place) }
        self.init(
            round: body.word64(0), echo: Challenge(salt: Salt(reading: body, at: 8), round: body.word64(24)),
            hasAdmitted: body.word16(40) & 1 != 0, nextBatchCounter: body.word64(32), keys: keys)
    }
}

/// What a member says of its own secrets.
struct HeldKeys {
    /// 0 while it sends plaintext.
    var inUse: UInt16 = 0
    var isRequired: Bool = false
    /// Rising, and then zeros.
    var numbers: InlineArray<8, UInt16> = InlineArray(repeating: 0)

    func contains(_ number: UInt16) -> Bool { numbers.indices.contains { numbers[$0] == number } }
    var newest: UInt16 { numbers.indices.reduce(0) { max($0, numbers[$1]) } }
}

/// A greeting that is to be sent.
public struct DueGreeting {
    package let member: ReplicaID
    let channel: KeyChannel
    let echo: Challenge
}
