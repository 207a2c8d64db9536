// Takes a state from one version of its service to the next (PROTOCOL §21). The reactor's thread, while no other one executes.
import TriremeSchema
import TriremeStateMachine

struct Migrator {
    /// The version whose form the state has.
    private(set) var version: Int = 1
    private let machines: [AnyStateMachine]
    private let followers: [any SchemaFollower]
    private let migratedVersions: [Int]

    init(_ state: StateMachines) {
        (machines, followers, migratedVersions) = (
            state.machines, state.followers, state.followers.first?.migratedVersions ?? []
        )
    }

    mutating func noteRestore(version: Int, isWaiting: Bool) {
        self.version = version
        for follower in followers { follower.awaitsMigration = isWaiting }
    }

    /// A vote commits under its own version, so a migration waits until none is open ◆. ``version`` says how far it has come.
    ///
    /// - Returns: why the replica must end, if it must.
    mutating func advance(to target: Int, waitsForVotes: Bool, tell: (String) -> Void) -> String? {
        defer { for follower in followers { follower.awaitsMigration = version < target } }
        while version < target {
            let hasMigration = migratedVersions.contains(version + 1)
            guard !hasMigration || !waitsForVotes || followers.allSatisfy({ $0.oldestOpenVote == nil }) else {
                return nil
            }
            version += 1
            for machine in machines { machine.migrateState(toVersion: version) }
            if let fault = followers.lazy.compactMap(\.migrationFault).first { return fault }
            guard hasMigration else { continue }
            guard followers.allSatisfy({ $0.lastMigration == version }) else {
                return
                    "the service's migration to version \(version) has not run: pass migrateState(toVersion:) on to the ServiceMachine that you wrap"
            }
            tell("state: the service has migrated its state to version \(version)")
        }
        return nil
    }
}
