// What the members' settings for a log on a raw device must satisfy.

extension Configuration {
    func validateLogDevices() throws(TriremeError) {
        for member in members {
            func refusal(_ text: String) -> TriremeError {
                TriremeError(.invalidConfiguration, "members: member \(member.id) has \(text)")
            }
            guard let path = member.logDevice else { continue }
            guard path.hasPrefix("/"), !path.utf8.contains(0) else {
                throw refusal(
                    "logDevice \"\(path)\"; an absolute path is needed, such as /dev/disk/by-id/nvme-NAME-part1")
            }
            guard durability == .disk else {
                throw refusal(
                    "a logDevice, but durability is \"memory\", which writes no log: remove one of the two settings")
            }
            if let other = members.first(where: {
                $0.id < member.id && $0.logDevice == path && $0.address == member.address
            }) {
                throw refusal(
                    "logDevice \(path) at \(member.address), as member \(other.id) has; give each its own device or partition"
                )
            }
        }
    }
}
