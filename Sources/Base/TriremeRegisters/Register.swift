// What callers of registers see (docs/coding/registers.md).
import TriremeConfiguration
import TriremeWire

/// The value of a named register, and its fencing token.
public struct Register: Sendable, Equatable {
    /// How many bytes a name may have, in UTF-8.
    public static let maximumNameBytes: Int = 128
    /// How many bytes a value may have.
    public static let maximumValueBytes: Int = 1_024
    /// How many registers a cluster may have.
    public static let maximumCount: Int = 1_024

    /// What the last change has set.
    public let value: [UInt8]
    /// It rises with every change of this name, also across a deletion, a recovery and a restore.
    public let token: UInt64

    /// What a change does with the register that it has found.
    public enum Edit: Sendable {
        /// Leaves the register as it is.
        case keep
        /// Creates the register, or replaces its value.
        case set([UInt8])
        /// Deletes the register.
        case delete
    }

    /// How a change has ended.
    public struct Outcome: Sendable, Equatable {
        /// `false` where the comparison has failed, or the edit was ``Edit/keep``.
        public let isApplied: Bool
        /// The register just after the change, or as the change has found it; `nil` where there is none.
        public let register: Register?

        package init(isApplied: Bool, register: Register?) { (self.isApplied, self.register) = (isApplied, register) }
    }

    /// Every spelling of a text names the same register.
    package static func name(_ text: String) throws(TriremeError) -> RegisterName {
        guard text.utf8.count <= 4 * maximumNameBytes, case let name = Array(text.normalSpelling.utf8),
            (1...maximumNameBytes).contains(name.count)
        else {
            throw TriremeError(
                .invalidArgument,
                "the register's name has \(text.utf8.count) bytes; 1 to \(maximumNameBytes) are possible: choose another name"
            )
        }
        return name
    }

    /// The edit of a compare-and-set.
    package static func comparison(token: UInt64?, value: [UInt8]?) throws(TriremeError)
        -> @Sendable (Register?) -> Edit
    {
        try check(value ?? [])
        return { $0?.token == token ? value.map(Edit.set) ?? .delete : .keep }
    }

    package static func check(_ value: [UInt8]) throws(TriremeError) {
        guard value.count > maximumValueBytes else { return }
        throw TriremeError(
            .invalidArgument,
            "the value has \(value.count) bytes, and a register holds \(maximumValueBytes) at most: store a reference to it instead"
        )
    }
}

/// A read or a comparison, as a remote client sends it (docs/reference/client-protocol.md).
package struct RegisterCall: Sendable {
    package enum Action: Sendable {
        case read
        case compareAndSet(token: UInt64?, value: [UInt8]?)
    }
    package enum Reply: Sendable {
        case done(Register.Outcome)
        case failed(code: String, message: String)
    }
    /// A host goes on with a call when its client has left.
    package static let timeoutMaximum: Duration = .seconds(60)

    package let name: String
    package let action: Action
    package let timeoutMilliseconds: UInt32

    package init(_ name: String, _ action: Action, timeout: Duration) {
        (self.name, self.action) = (name, action)
        timeoutMilliseconds = UInt32(min(max(timeout, .zero), Self.timeoutMaximum) / .milliseconds(1))
    }
}
