// Compares a typed client's types with what each replica says of the cluster's (docs/reference/client-protocol.md). Pure.

struct SchemaCheck {
    let own: ServiceSchema
    let commands: CommandCheck = CommandCheck()

    /// The next replica may know a later schema, or be too old to tell one.
    func forget() { commands.follow(nil, own: own) }

    /// - Parameter schemas: the one that decides about commands, and then that of the replica's program if it is another one.
    func take(_ schemas: [ServiceSchema.Stored]) throws(TriremeError) {
        for (index, stored) in schemas.enumerated() {
            guard let theirs = stored == own.stored ? own : ServiceSchema(stored) else {
                throw TriremeError(
                    .unsupportedVersion, "this client cannot read the service's schema: upgrade the client")
            }
            if let conflict = own.conflict(asClientOf: theirs) {
                throw TriremeError(
                    .unsupportedVersion, "this program's types do not fit the service's, since \(conflict.printable)")
            }
            if index == 0 { commands.follow(theirs, own: own) }
        }
    }
}
