// The configuration that describes a cluster as it is now. Pure.
import TriremeCore
import TriremeRuntime

extension Configuration {
    /// This configuration with the members, roles and quorums of a report.
    ///
    /// - Parameters:
    ///   - hostName: the name that a member has given for itself.
    ///   - adminAddress: what a member has told of its admin address.
    package func inForce(
        _ report: ReplicaReport, hostName: (Int) -> String? = { _ in nil },
        adminAddress: (Int) -> HostPort? = { _ in nil }
    ) -> Configuration {
        // The replica has not learnt yet what its file says.
        guard report.newestEpoch > 0 else { return self }
        var next = self
        next.members = report.ids.map { entry(of: $0, report, name: hostName($0), told: adminAddress($0)) }
        guard founded != nil || report.shape != Shape(founders: founding.members) else { return next }
        (next.founded, next.epoch) = (founding, Int(report.newestEpoch))
        let acceptors = report.shape.acceptors.members
        let present = report.shape.quorums.plan.map { QuorumSystem($0, among: acceptors) }
        next.quorums = present ?? founding.quorums ?? .sizes(Self.defaultQuorums(members: founding.members))
        // Majorities need no words, and fit whichever role a joining member is listed with.
        if next.quorums == QuorumSystem(.majorities(of: acceptors.count), among: acceptors) { next.quorums = nil }
        if next.acceptors != acceptors { next.quorums = nil }
        return next
    }

    /// Takes the port and the site that a member has told, unless the file would not be valid with them.
    package mutating func take(_ told: Introduction, of id: Int) {
        guard let place = members.firstIndex(where: { $0.id == id }) else { return }
        var next = self
        next.members[place].respPort = told.respPort ?? members[place].respPort
        next.members[place].site = told.site ?? members[place].site
        if next != self, (try? next.validate()) != nil { self = next }
    }

    /// Its paths mean the same in a file elsewhere.
    package var withAbsolutePaths: Configuration {
        var result = self
        (result.keyFile, result.usersFile) = (keyFile.map(absolute), usersFile.map(absolute))
        result.tls = tls.map {
            TLS(
                certificate: absolute($0.certificate), privateKey: absolute($0.privateKey),
                authority: $0.authority.map(absolute), clientAuthority: $0.clientAuthority.map(absolute))
        }
        return result
    }

    private func entry(of id: Int, _ report: ReplicaReport, name: String?, told: HostPort?) -> Member {
        let found = report.members[id]
        var entry = Member(id: id, address: found.address.description)
        // The file's entry may be that of a machine which had the number before.
        if let written = member(id) {
            let isThere =
                IPAddress(written.address).map { $0 == found.address }
                ?? (found.seat.address == 0 || name == written.address)
            // A machine that is added at the address of a removed one takes none of that one's devices.
            let isNew = found.awaitsSuccessor && !found.isAcceptor
            if (isThere && !isNew) || id == report.me || found.address == 0 { entry = written }
        }
        entry.role = report.shape.stateless.contains(ReplicaID(id)) ? .witness : found.isAcceptor ? .voter : .learner
        // Secrets are sent to the admin addresses of a file, so a member's word counts only for its own machine.
        if let told, told.address.isAny || told.address == found.address { entry.adminAddress = "\(told)" }
        return entry
    }
}
