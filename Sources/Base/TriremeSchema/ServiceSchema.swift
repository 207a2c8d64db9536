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
    private(set) var types: TypeLayout
    /// See `ReplicatedService.acceptedChanges`. Each program judges itself by them, so no cluster stores them.
    private(set) var acceptedPaths: [String] = []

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

    package var hasMoves: Bool { stored.movesVersion != nil }

    /// Logs or feeds keep their values, so every member has to decode all of them. The commit of a transaction carries replies.
    var keptRoles: [Role] { [.command, .event, .move] + (stored.transactionsVersion == nil ? [] : [.reply]) }

    /// What the same types accept before any schema is in force.
    package var withRetiredCases: ServiceSchema {
        var stored = stored
        for index in stored.nodes.indices { stored.nodes[index].retired = [] }
        return ServiceSchema(stored) ?? self
    }

    /// The versions with a migration. They stand where the first node could have retired fields, so that earlier releases read the schema.
    var migratedVersions: [Int] { stored.nodes[0].retired.compactMap { Int($0) } }
    package func with(migratedVersions: [Int]) -> ServiceSchema {
        var stored = stored
        stored.nodes[0].retired = migratedVersions.map(String.init)
        return ServiceSchema(stored)?.with(zeroFields: types.zeroFields).with(acceptedPaths: acceptedPaths) ?? self
    }
    func with(zeroFields: [Int: [String]]) -> ServiceSchema {
        var schema: ServiceSchema = self
        schema.types.zeroFields = zeroFields
        return schema
    }
    package func with(acceptedPaths: some Sequence<String>) -> ServiceSchema {
        var schema: ServiceSchema = self
        schema.acceptedPaths = acceptedPaths.sorted()
        return schema
    }

    package subscript(role: Role) -> TypeLayout { types[role.rawValue] }
    package func difference(from other: ServiceSchema, in role: Role) -> TypeDifference {
        TypeDifference(of: self[role], from: other[role], name: role.name)
    }

    // MARK: Who fits

    /// Why the same bytes would mean something else to two programs. A client needs no more than this.
    package func conflict(with other: ServiceSchema) -> String? {
        Role.messages.lazy.compactMap { difference(from: other, in: $0).conflict }.first
    }

    /// Only the service reads commands, queries and moves, so their keys may gain fields.
    package func meaningChanges(after earlier: ServiceSchema, in roles: [Role] = Role.allCases) -> [MeaningChange] {
        roles.flatMap { role in
            MeaningChange.all(in: self[role], after: earlier[role], name: role.name, isState: role == .state).filter {
                ![.widenedKey, .widenedElement].contains($0.kind) || [.reply, .answer, .event].contains(role)
            }
        }
    }

    func fieldChanges(after earlier: ServiceSchema, in role: Role) -> [FieldChange] {
        FieldChange.all(in: self[role], after: earlier[role], name: role.name, isState: role == .state)
    }

    /// Why a client with these types cannot use a service.
    package func conflict(asClientOf service: ServiceSchema) -> String? {
        if let conflict = conflict(with: service) { return conflict }
        guard stored != service.stored else { return nil }
        if let path = Role.messages.lazy.compactMap({ difference(from: service, in: $0).relabeled.first }).first {
            return Self.advice(relabeled: path)
        }
        return service.meaningChanges(after: self, in: Role.messages).first {
            $0.isCertain
        }.map {
            $0.kind != .widenedKey
                ? $0.sentence : "the service has added \($0.path) to a key: give this program that field"
        }
    }

    /// Whether a reply that another program has encoded means the same to this one.
    package func readsReplies(of writer: ServiceSchema) -> Bool {
        let difference = difference(from: writer, in: .reply)
        guard difference.conflict == nil else { return false }
        return stored.version == writer.stored.version || writer.keptRoles.contains(.reply)
            || difference.relabeled.isEmpty && meaningChanges(after: writer, in: [.reply]).isEmpty
    }

    /// Whether the state has lost a field, whose initial value may not have been zero.
    package var hasRetiredFields: Bool { hasRetired(in: [.structure]) }
    package func hasRetired(in kinds: [TypeLayout.Kind]) -> Bool {
        self[.state].reachable.contains { kinds.contains(types.kind(of: $0)) && !types.nodes[$0].retired.isEmpty }
    }

    /// The events, with the retired cases of the enums that commands or the state have too. Old values of those live on, such as a currency.
    var eventsWithRetiredValues: TypeLayout {
        var nodes = stored.nodes
        for type in self[.command].reachable.union(self[.state].reachable) { nodes[type].retired = [] }
        return TypeLayout(nodes, root: self[.event].root) ?? self[.event]
    }

    /// Why a member with these types would misread what was logged under an earlier schema.
    package func conflict(replaying earlier: ServiceSchema) -> String? {
        earlier.keptRoles.lazy.compactMap { difference(from: earlier, in: $0).conflict }.first
    }

    /// Why a member with these types cannot execute under a schema, and the remedy. ``SchemaChange`` judges what values mean.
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
            // A program that runs with such an edit has it in the latest edition, and goes on.
            if isLatest,
                let change = meaningChanges(after: inForce, in: [role]).first(where: {
                    $0.isCertain
                })
            {
                return change.sentence
            }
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
        for step in Set(migratedVersions).symmetricDifference(inForce.migratedVersions).sorted() where step <= version {
            guard step <= stored.version else {
                return
                    "version \(version) is in force, and its newestVersion is \(stored.version): start the newer release here"
            }
            return migratedVersions.contains(step)
                ? "version \(step) has come into force without a migration: raise newestVersion, and give the migration that version"
                : "its migration to version \(step) is gone: put it back as it was, less only the lines for fields that you have removed"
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
    static func advice(relabeled path: String) -> String {
        "\(path) has taken another field's place: declare it as .renamed if it is that field, or keep that one"
    }
    static func advice(lacking path: String) -> String {
        "\(path) is missing: keep it, declare its new name as .renamed, or run the release that has it"
    }

    /// Whether two programs give the same versions their migrations, transactions, moves and streams.
    package func agrees(with other: ServiceSchema, throughVersion last: Int) -> Bool {
        func steps(_ schema: ServiceSchema) -> [Int?] {
            [schema.stored.transactionsVersion, schema.stored.movesVersion, schema.stored.streamsVersion].map {
                $0 ?? .max > last ? nil : $0
            }
                + schema.migratedVersions.filter { $0 <= last }
        }
        return steps(self) == steps(other)
    }

    /// Whether a member with these types decodes all that another one sends.
    package func knows(allOf other: ServiceSchema) -> Bool {
        stateConflict(with: other) == nil
            && Role.allCases.allSatisfy {
                fieldChanges(after: other, in: $0).allSatisfy { $0.kind == .unconfirmedZero }
            }
            && Role.messages.map { difference(from: other, in: $0) }.allSatisfy {
                $0.conflict == nil && !$0.acceptsLess && $0.revived.isEmpty && $0.forgotten.isEmpty
            }
    }
    /// The cases and fields that only these types have.
    package func additions(to other: ServiceSchema) -> [String] {
        Role.messages.flatMap { difference(from: other, in: $0).extra }
    }
}
