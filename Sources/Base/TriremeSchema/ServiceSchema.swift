// All types of a service as plain data, and the rules for who fits them (docs/coding/changes.md).
import TriremeConfiguration
import TriremeWire

/// The types of a service: its commands, replies, queries, answers, events and state.
///
/// A cluster holds the schema in force, and refuses members and clients that do not fit it. To find such a slip earlier, save each
/// release's ``json``, and check today's types in a test:
///
/// ```swift
/// try ServiceSchema(Ledger.self).check(after: ServiceSchema(json: saved))
/// ```
public struct ServiceSchema: Sendable {
    /// In the order of the fields of `AllTypes`.
    package enum Role: Int, CaseIterable {
        case command, reply, query, answer, event, move, state

        package var name: String { ["Command", "Reply", "Query", "Answer", "Event", "Move", "State"][rawValue] }
        static var messages: [Role] { allCases.filter { $0 != .state } }
    }
    /// As members and clients exchange it.
    package struct Stored: Equatable, Sendable {
        var nodes: [TypeLayout.Node]
        package var version: Int
        var transactionsVersion: Int?
        var movesVersion: Int?
        var streamsVersion: Int?
    }

    package let stored: Stored
    let types: TypeLayout

    package init(_ types: TypeLayout, version: Int, transactionsVersion: Int?, movesVersion: Int?, streamsVersion: Int?)
    {
        self.types = types
        stored = Stored(
            nodes: types.nodes, version: version, transactionsVersion: transactionsVersion, movesVersion: movesVersion,
            streamsVersion: streamsVersion)
    }
    /// Returns `nil` if it describes no service.
    package init?(_ stored: Stored) {
        guard let types = TypeLayout(stored.nodes), types.nodes[0].members.count == Role.allCases.count else {
            return nil
        }
        (self.stored, self.types) = (stored, types)
    }

    /// Logs or feeds keep their values, so every member has to decode all of them. The commit of a transaction carries replies.
    var keptRoles: [Role] { [.command, .event, .move] + (stored.transactionsVersion == nil ? [] : [.reply]) }

    /// What the same types accept before any schema is in force.
    package var withRetiredCases: ServiceSchema {
        var stored = stored
        for index in stored.nodes.indices { stored.nodes[index].retired = [] }
        return ServiceSchema(stored) ?? self
    }

    package subscript(role: Role) -> TypeLayout { types[role.rawValue] }
    package func difference(from other: ServiceSchema, in role: Role) -> TypeDifference {
        TypeDifference(of: self[role], from: other[role], name: role.name)
    }

    /// Checks that this program can follow an earlier one in a running cluster, and serve its clients.
    ///
    /// It is stricter than a cluster: every rename has to be declared, and every case or field that is gone. A new version excuses no
    /// change that older clients would notice.
    ///
    /// - Throws: `stateMachine`, with the type, the field and the remedy.
    public func check(after earlier: ServiceSchema) throws(TriremeError) {
        let doubts = Role.messages.map { difference(from: earlier, in: $0) }.flatMap { difference in
            difference.lacking.map(Self.advice(lacking:))
                + difference.relabeled.map {
                    "\($0) has taken another field's place: declare it as .renamed if it is that field, or keep that one"
                }
        }
        let reason =
            stored.version < earlier.stored.version
            ? "its newestVersion is \(stored.version), and was \(earlier.stored.version): never lower it"
            : conflict(with: earlier) ?? misfit(in: earlier, version: earlier.stored.version, isLatest: true)
                ?? doubts.first ?? self[.state].undeclaredLoss(from: earlier[.state], name: Role.state.name)
        guard let reason else { return }
        throw TriremeError(.stateMachine, "the service does not fit the earlier schema, since \(reason)")
    }

    // MARK: Who fits

    /// Why the same bytes would mean something else to two programs. A client needs no more than this.
    package func conflict(with other: ServiceSchema) -> String? {
        Role.messages.lazy.compactMap { difference(from: other, in: $0).conflict }.first
    }

    /// Why a member with these types would misread what was logged under an earlier schema.
    package func conflict(replaying earlier: ServiceSchema) -> String? {
        earlier.keptRoles.lazy.compactMap { difference(from: earlier, in: $0).conflict }.first
    }

    /// Why a member with these types cannot execute under a schema, and the remedy.
    ///
    /// - Parameters:
    ///   - version: of the service, which that schema has brought into force.
    ///   - isLatest: false while the member replays the log, where cases are in force that were retired later.
    package func misfit(in inForce: ServiceSchema, version: Int, isLatest: Bool) -> String? {
        if let conflict = stateConflict(with: inForce) { return conflict }
        // A new version may shut older clients out.
        for role in stored.version > inForce.stored.version ? inForce.keptRoles : Role.messages {
            let difference = difference(from: inForce, in: role)
            if let conflict = difference.conflict { return conflict }
            if let path = difference.revived.first {
                return
                    "the case \(path) was retired and removed: run the release without it, or give a new case another name"
            }
            if let path = difference.forgotten.first {
                return
                    "\(path) is no longer declared as .retired: keep that for good, since old clients and feeds may still have the case"
            }
            guard inForce.keptRoles.contains(role) else { continue }
            if let path = difference.lacking.first { return Self.advice(lacking: path) }
            if isLatest, let path = difference.dropped.first {
                return
                    "\(path) is gone, and still in force: give every member a program that retires it and still has it, and remove it later"
            }
        }
        let features = [
            ("transactions", stored.transactionsVersion, inForce.stored.transactionsVersion),
            ("moves", stored.movesVersion, inForce.stored.movesVersion),
            ("streams", stored.streamsVersion, inForce.stored.streamsVersion),
        ]
        for (name, own, other) in features {
            guard let other, other <= version else {
                guard let own, own <= version else { continue }
                return
                    "its \(name)Version is \(own), and version \(version) has no \(name): set newestVersion and \(name)Version to \(version + 1)"
            }
            if own != other {
                return "the service has had \(name) since version \(other): keep \(name)Version at \(other)"
            }
        }
        return nil
    }

    private func stateConflict(with other: ServiceSchema) -> String? {
        self[.state].stateConflict(with: other[.state], name: Role.state.name)
    }
    private static func advice(lacking path: String) -> String {
        "\(path) is missing: keep it, declare its new name as .renamed, or run the release that has it"
    }

    /// Whether a member with these types decodes all that another one sends.
    package func knows(allOf other: ServiceSchema) -> Bool {
        stateConflict(with: other) == nil
            && Role.messages.map { difference(from: other, in: $0) }.allSatisfy {
                $0.conflict == nil && !$0.acceptsLess && $0.revived.isEmpty && $0.forgotten.isEmpty
            }
    }
    /// The cases and fields that only these types have.
    package func additions(to other: ServiceSchema) -> [String] {
        Role.messages.flatMap { difference(from: other, in: $0).extra }
    }
}
