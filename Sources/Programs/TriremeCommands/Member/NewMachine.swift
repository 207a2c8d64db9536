// Tells the operator how to start a member or a host that was added.
import Trireme

struct NewMachine {
    private let id: Int
    private let address: String
    private let file: Configuration
    private let asked: Int

    /// - Parameter asked: the member or host that has given the file.
    init(id: Int, address: String, in file: Configuration, asked: Int) {
        (self.id, self.address, self.file, self.asked) = (id, address, file, asked)
    }

    /// `trireme serve` cannot take the place of an embedded service.
    static func ofEmbedded(_ noun: String, _ id: Int, asking words: String) -> String {
        "Write the cluster file here:\n\n    trireme member file \(words) >cluster.json\n\nCopy it to the new machine. Start your service there as "
            + "\(noun) \(id), with an empty directory. A ServiceProgram takes:\n\n    YOUR-PROGRAM serve --config cluster.json --replica \(id) --data DIR --join\n\n"
            + "An embedded replica has its own option to join: joins in Swift, TRIREME_JOIN in C, join in C++ and Rust."
    }

    /// Why no admin address would give the new machine the cluster file.
    private var obstacle: String? {
        if file.usersFile != nil, file.tls == nil { return "The new machine cannot log in without TLS" }
        let isRefused: Bool = file.hostRestriction?.refuses(file.address(of: address)) ?? false
        return isRefused ? "Without users, an admin address serves only its own host" : nil
    }

    /// - Parameter words: the options that name the process that was asked.
    func instructions(noun: String, asking words: String, user: String?) -> String {
        let serve = "trireme serve --data DIR --replica \(id)"
        let copies = [file.keyFile, file.usersFile, file.tls?.authority, file.tls?.clientAuthority].compactMap(\.self)
        var text = copies.isEmpty ? "" : "Copy \(copies.joined(separator: ", ")) to the new machine. "
        if let tls = file.tls { text += "Give it its own \(tls.certificate) and \(tls.privateKey). " }
        guard !file.isOperable else { return text + Self.ofEmbedded(noun, id, asking: words) }
        let members = file.members.filter { $0.id == asked } + file.members.filter { $0.id != id }
        guard obstacle == nil, let admin = members.lazy.compactMap(\.reachableAdminAddress).first else {
            let obstacle: String = obstacle ?? "No \(noun) has an adminAddress that the new machine reaches"
            return text + "\(obstacle), so write the cluster file here:\n\n"
                + "    trireme member file \(words) >cluster.json\n\nCopy it to \(address), and start \(noun) \(id) there with an empty directory:\n\n"
                + "    \(serve) --config cluster.json --join"
        }
        var login = ""
        if let tls = file.tls {
            if let authority = tls.authority { login += " --authority \(authority.shellWord)" }
            if tls.clientAuthority != nil { login += " --certificate FILE --private-key FILE" }
            if file.usersFile != nil { login += " --user \(user ?? "NAME")" }
        }
        return text + "Start \(noun) \(id) at \(address), with an empty directory:\n\n"
            + "    \(serve) --join \(file.tls == nil ? "http" : "https")://\(admin)\(login)"
    }
}
