// The layouts that a movable service's `Contents` has had in a data directory (docs/internals/disk-format.md).

/// A replica that could not decode the pieces in its log would vote otherwise than it did, and lose the keys.
struct ContentsHistory {
    let file: SmallFile
    /// By the service's version.
    private let stored: [Int: [UInt8]]
    private var next: [Int: [UInt8]] = [:]

    /// - Throws: where the type does not fit an earlier program's.
    init<Service: ReplicatedService>(of service: Service.Type, directory: String, comparesTypes: Bool)
        throws(TriremeError)
    {
        file = SmallFile(path: absolute(directory) + "/contents")
        stored = try file.read().flatMap { try? Wire<[Int: [UInt8]]>().decode($0) } ?? [:]
        guard let movable = service as? any MovableService.Type else { return }
        next = stored.filter { $0.key <= Service.newestVersion }
        let own = (try? movable.contentsLayout()) ?? []
        let changes = next.values.lazy.compactMap {
            try? ServiceHistory.change(of: "Contents", from: $0, to: own, isNewVersion: true)
        }
        if comparesTypes, let change = changes.first {
            throw TriremeError(
                .stateMachine,
                "the service's Contents does not fit the data in \(directory), since \(change); "
                    + "or delete \(file.path), if no range is moving and every member has a snapshot from after the last move"
            )
        }
        next[Service.newestVersion] = own
    }

    /// Returns whether the file has this program's layout.
    func noteStart() -> Bool {
        next.isEmpty || next == stored || (try? Wire<[Int: [UInt8]]>().encode(next)).map(file.write) == true
    }
}
