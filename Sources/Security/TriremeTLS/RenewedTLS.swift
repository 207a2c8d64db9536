// A client's certificates, as their files have them when a connection begins. One thread at a time.
import Glibc
import TriremeConfiguration

package final class RenewedTLS {
    private let authority: String?
    private let identity: (certificate: String, privateKey: String)?
    private var context: TLSContext
    private var stamps: [Int]

    package init(authority: String?, identity: (certificate: String, privateKey: String)?) throws(TriremeError) {
        (self.authority, self.identity) = (authority.map(absolute), identity.map { (absolute($0), absolute($1)) })
        stamps = Self.stamps([authority, identity?.certificate, identity?.privateKey])
        context = try TLSContext(authority: authority, identity: identity)
    }

    /// Files that cannot be used leave what was read before: a renewal may have replaced only one of two.
    package func session(server: String) -> TLSSession {
        let present = Self.stamps([authority, identity?.certificate, identity?.privateKey])
        if present != stamps, let renewed = try? TLSContext(authority: authority, identity: identity) {
            (context, stamps) = (renewed, present)
        }
        return context.session(server: server)
    }

    private static func stamps(_ paths: [String?]) -> [Int] {
        paths.flatMap { path -> [Int] in
            var facts = stat()
            guard let path, stat(path, &facts) == 0, facts.st_mode & S_IFMT == S_IFREG else { return [] }
            return [Int(truncatingIfNeeded: facts.st_ino), facts.st_size, facts.st_ctim.tv_sec, facts.st_ctim.tv_nsec]
        }
    }
}
