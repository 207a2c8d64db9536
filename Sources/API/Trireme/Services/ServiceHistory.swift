// What the programs that have used a data directory said of their service (docs/internals/disk-format.md).
import Logging
import TriremeExecution

/// Refuses a program that would execute the log in another way. It compares types only until the cluster has adopted a schema.
package struct ServiceHistory: Sendable {
    package static func path(in directory: String) -> String { directory + "/service" }

    /// The last program with a version.
    private struct Entry: Equatable {
        var version: Int
        var initialDigest: UInt64
        var command: [UInt8]
        var event: [UInt8]
    }
    private struct Content {
        var format: UInt32 = 1
        var entries: [Entry] = []
    }
    private let file: SmallFile
    private var content = Content()
    private let own: Entry
    private let features: [FeatureRecord]
    private let contents: ContentsHistory

    /// - Parameters:
    ///   - initialDigest: of the state that the service begins with.
    ///   - role: a witness executes nothing, and learns of no schema.
    /// - Throws: where the service does not fit an earlier program's.
    package init<Service>(
        directory: String, _ wires: ServiceWires<Service>, initialDigest: UInt64, role: MemberRole?, logger: Logger
    )
        throws(TriremeError)
    {
        file = SmallFile(path: Self.path(in: absolute(directory)))
        own = Entry(
            version: Service.newestVersion, initialDigest: initialDigest, command: wires.command.layout,
            event: wires.event.layout)
        features = try FeatureRecord.all(of: Service.self, directory: directory)
        let schema = try SchemaFile(in: absolute(directory)).read(of: nil)?.latest
        let comparesTypes = schema == nil && role != .witness
        contents = try ContentsHistory(of: Service.self, directory: directory, comparesTypes: comparesTypes)
        var change: String?
        // The replica then executes nothing from its own initial state.
        let mayBeginOtherwise =
            (schema != nil || role == .witness) && (Service.oldestVersion > 1 || wires.schema.hasRetiredFields)
        let bytes = try file.read()
        do {
            if let bytes { content = try Wire().decode(bytes) }
            // The engine refuses this program if a later version has been in force.
            for entry in content.entries where entry.version <= own.version && change == nil {
                for (name, now, before) in [("Command", own.command, entry.command), ("Event", own.event, entry.event)]
                where comparesTypes && change == nil {
                    change = try Self.change(of: name, from: before, to: now, isNewVersion: entry.version < own.version)
                }
                if change == nil, entry.initialDigest != initialDigest, schema?.initialDigest != initialDigest,
                    !mayBeginOtherwise
                {
                    change =
                        "its initial state is another one: keep that, begin new fields with zero, and set them by a command"
                }
            }
        } catch {
            logger.warning(
                "\(file.path) is damaged, so the service's types are not compared with earlier ones; it is written again"
            )
            content = Content()
        }
        for feature in features {
            try feature.check(afterVersion: content.entries.map(\.version).filter { $0 <= own.version }.max())
        }
        guard let change else { return }
        throw TriremeError(
            .stateMachine,
            "the service does not fit the data in \(directory), since \(change); or delete \(file.path), if every member has a snapshot and "
                + "nothing of the former kind is in a log or a feed")
    }

    /// Without a schema in force, only a new version holds a new case back, and nothing a new field.
    static func change(of name: String, from before: [UInt8], to now: [UInt8], isNewVersion: Bool) throws(WireError)
        -> String?
    {
        guard before != now else { return nil }
        let difference = TypeDifference(
            of: try TypeLayout(stored: now), from: try TypeLayout(stored: before), name: name)
        let new =
            difference.newFields.first.map { "the field \($0) is new: add a new case instead" }
            ?? (isNewVersion
                ? nil
                : difference.extra.first.map { "\($0) is new: raise newestVersion, and guard it by that version" })
        return (difference.conflict ?? difference.lacking.first.map { "\($0) is missing: keep it" } ?? new).map {
            "\($0); the cluster has adopted no schema yet, so additions also have to wait until all members have run this release of Trireme with the former types"
        }
    }

    /// Call this once the replica has the directory.
    package func noteStart(logger: Logger) {
        if let unwritten = features.first(where: { !$0.noteStart() }) { return warn(unwritten.file, logger) }
        if !contents.noteStart() { warn(contents.file, logger) }
        // The engine has accepted this program, so no later version has been in force here.
        var next = content
        next.entries = content.entries.filter { $0.version < own.version } + [own]
        guard next.entries == content.entries || (try? Wire().encode(next)).map(file.write) == true else {
            return warn(file, logger)
        }
        for feature in features { feature.forgetLaterVersion() }
    }
    private func warn(_ file: SmallFile, _ logger: Logger) {
        logger.warning(
            "\(file.path) cannot be written, so a later change of the service's types goes unnoticed: make room on the disk"
        )
    }
}
