// The one rule for what a change of a service's types means (docs/coding/changes.md). A cluster, a restore and a user's test all apply it.
import TriremeConfiguration
import TriremeWire

/// A program's types after earlier ones. Either it is refused, or every earlier value keeps its meaning.
package struct SchemaChange {
    /// Who still has the earlier types.
    package enum Occasion {
        /// A running cluster and its clients. A new version may shut out the clients.
        case upgrade
        /// The same, and no client may be shut out.
        case test
        /// Only the state and the feeds in a backup.
        case restore
    }

    private let own: ServiceSchema
    private let earlier: ServiceSchema
    private let occasion: Occasion

    package init(to own: ServiceSchema, from earlier: ServiceSchema, in occasion: Occasion) {
        (self.own, self.earlier, self.occasion) = (own, earlier, occasion)
    }

    /// Why a value would change its meaning, and the remedy. The caller has found that the bytes fit.
    package var refusal: String? {
        guard own.stored != earlier.stored else { return nil }
        let hasClients: Bool = occasion == .test || occasion == .upgrade && own.stored.version <= earlier.stored.version
        let messages: [ServiceSchema.Role] = hasClients ? ServiceSchema.Role.messages : earlier.keptRoles
        let differences: [TypeDifference] = messages.map { own.difference(from: earlier, in: $0) }
        if hasClients, let path = differences.flatMap(\.lacking).first { return ServiceSchema.advice(lacking: path) }
        // In a running cluster nothing excuses another label, since clients and the other hosts would be refused.
        if let path = differences.flatMap(\.relabeled).first(where: {
            occasion != .restore || !own.acceptedPaths.contains($0)
        }) {
            return ServiceSchema.advice(relabeled: path)
        }
        let fields: [FieldChange] = (messages + [.state]).flatMap { own.fieldChanges(after: earlier, in: $0) }
        let doubts: [(path: String, sentence: String)] =
            own.meaningChanges(after: earlier, in: messages + [.state]).map { ($0.path, $0.sentence) }
            + fields.filter { $0.kind != .reshaped || occasion != .restore }.map { ($0.path, $0.sentence) }
        return doubts.first { !own.acceptedPaths.contains($0.path) }.map {
            "\($0.sentence); if you have made sure that this is harmless, add \"\($0.path)\" to the service's acceptedChanges"
        }
    }
}

extension ServiceSchema {
    /// Checks that this program can follow an earlier one in a running cluster, and serve its clients.
    ///
    /// A cluster applies the same rule. Only this check also refuses a new version that shuts out older clients.
    ///
    /// - Throws: `stateMachine`, with the type, the field and the remedy.
    public func check(after earlier: ServiceSchema) throws(TriremeError) { try check(after: earlier, accepting: []) }

    /// The same check, with more exceptions than the service's `acceptedChanges`, as for a release that no cluster runs any more.
    ///
    /// - Parameter paths: fields whose change you have examined, as the error names them, such as `State.balances`.
    public func check(after earlier: ServiceSchema, accepting paths: Set<String>) throws(TriremeError) {
        let reason: String? =
            stored.version < earlier.stored.version
            ? "its newestVersion is \(stored.version), and was \(earlier.stored.version): never lower it"
            : conflict(with: earlier) ?? misfit(in: earlier, version: earlier.stored.version, isLatest: true)
                ?? SchemaChange(to: with(acceptedPaths: paths.union(acceptedPaths)), from: earlier, in: .test).refusal
        guard let reason else { return }
        throw TriremeError(.stateMachine, "the service does not fit the earlier schema, since \(reason)")
    }

    /// Why this program cannot start in a cluster whose latest schema is `inForce`, and the remedy.
    ///
    /// - Parameter version: of the service, which that schema has brought into force.
    package func refusal(ofUpgradeFrom inForce: ServiceSchema, version: Int) -> String? {
        misfit(in: inForce, version: version, isLatest: true)
            ?? SchemaChange(to: self, from: inForce, in: .upgrade).refusal
    }
}
