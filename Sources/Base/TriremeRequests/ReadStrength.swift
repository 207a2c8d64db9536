// How fresh the state has to be that a read sees.

/// What a read is guaranteed to see. No strength ever shows a command that is not decided.
public struct ReadStrength: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case linearizable, atLeast, local
    }
    package let kind: Kind
    package private(set) var position: CommandPosition?

    /// Every command that was answered, and everything that a read has shown, at any replica before this read began.
    ///
    /// It costs one round trip to a quorum, which all waiting reads share. A replica that hears no quorum refuses it.
    public static var linearizable: ReadStrength { ReadStrength(kind: .linearizable) }

    /// The command at this position and all before it. It costs nothing once the replica has executed that far.
    public static func atLeast(_ position: CommandPosition) -> ReadStrength {
        ReadStrength(kind: .atLeast, position: position)
    }

    /// Whatever this replica has executed. That may be arbitrarily old if the replica is cut off.
    ///
    /// After a start it waits until the replica has executed its log again. After a loss of data it waits until the replica has caught up.
    public static var local: ReadStrength { ReadStrength(kind: .local) }

}
