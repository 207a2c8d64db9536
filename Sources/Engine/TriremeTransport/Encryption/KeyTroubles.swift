// What an operator is told of the members' keys. The thread that owns the network.
import TriremeCore

/// The numbers of one member's secrets; 0 stands for none, or for not known.
public struct MemberKeys: Equatable, Sendable {
    /// 0 while it sends plaintext.
    public var inUse: UInt16
    public var oldest: UInt16
    public var newest: UInt16
    /// Whether it refuses plaintext.
    public var isRequired: Bool

    public init(inUse: UInt16 = 0, oldest: UInt16 = 0, newest: UInt16 = 0, isRequired: Bool = false) {
        self.inUse = inUse
        self.oldest = oldest
        self.newest = newest
        self.isRequired = isRequired
    }
}

/// Why this replica refuses a member's datagrams, or that it has refused its own key file.
public struct KeyTrouble: Equatable, Sendable {
    public enum Kind: UInt64, Sendable {
        /// Its secret has the number of one of this replica's, and other bytes.
        case differs = 1
        /// This replica has no secret with that number.
        case lacking = 2
        /// It does not encrypt, and this replica requires that.
        case plaintext = 3
        /// This replica has read its key file again, and has kept its former secrets.
        case refusedFile = 4
        /// Its datagrams come from its address, and were encrypted for another one.
        case translated = 5
    }
    public var kind: Kind
    public var secret: UInt16

    public init(_ kind: Kind, secret: UInt16) {
        self.kind = kind
        self.secret = secret
    }
}

/// These notes rest on refused datagrams, which anybody can send. So they decide nothing, and authenticated news outweighs them.
struct KeyTroubles {
    /// Longer than the pause between two probes.
    private static let lastsNanoseconds: UInt64 = 3_000_000_000

    private struct Note {
        var secret: UInt16 = 0
        var until: UInt64 = 0
    }
    private static let kinds: InlineArray<4, KeyTrouble.Kind> = [.differs, .lacking, .plaintext, .translated]
    /// For each member, in the order of ``kinds``.
    private var notes: InlineArray<16, InlineArray<4, Note>> = InlineArray(repeating: InlineArray(repeating: Note()))

    mutating func note(_ refusal: Refusal, secret: UInt16, of member: ReplicaID, now: UInt64) {
        let place: Int
        switch refusal {
        case .authentication: place = 0
        case .unknownKey: place = 1
        case .plaintext: place = 2
        case .address: place = 3
        default: return
        }
        notes[member.index][place] = Note(secret: secret, until: now + Self.lastsNanoseconds)
    }

    /// A member that is heard may well hold one secret more, or have sent plaintext a moment ago.
    func trouble(of member: ReplicaID, isHeard: Bool, _ encryption: DatagramEncryption?, now: UInt64) -> KeyTrouble? {
        if encryption?.hasRefusedFile(member) == true { return KeyTrouble(.refusedFile, secret: 0) }
        for place in Self.kinds.indices where now < notes[member.index][place].until {
            let found = KeyTrouble(
                Self.kinds[place], secret: notes[member.index][place].secret)
            let isKnown = (encryption?.keys(of: member).newest ?? 0) != 0
            let counts =
                found.kind == .differs
                ? encryption?.isConfirmed(found.secret, by: member) == false : !isHeard && !isKnown
            if counts { return found }
        }
        return nil
    }
}
