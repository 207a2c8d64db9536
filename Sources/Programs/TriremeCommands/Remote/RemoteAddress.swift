// What `--at` takes: HOST:PORT, or a URL of an admin address.
import ArgumentParser
import Trireme

struct RemoteAddress: CustomStringConvertible {
    let host: String
    let port: Int
    /// Only an `http` URL goes without TLS.
    let isPlain: Bool

    var description: String { IPAddress.join(host, port) }

    init(_ text: String, option: String = "--at") throws {
        guard !text.contains("@") else {
            throw ValidationError("\(option) takes no user and no secret, since others can read arguments: use --user")
        }
        let scheme = ["http://", "https://"].first(where: text.lowercased().hasPrefix)
        var rest = text.dropFirst(scheme?.count ?? 0)
        if rest.last == "/" { rest.removeLast() }
        isPlain = scheme == "http://"
        let whole: String =
            scheme != nil && (rest.last == "]" || !rest.contains(":")) ? "\(rest):\(isPlain ? 80 : 443)" : "\(rest)"
        guard let (host, port) = IPAddress.split(whole), port > 0, IPAddress(host) != nil || HostName.isValid(host)
        else {
            throw ValidationError(
                "\(option) is \"\(text.printable)\"; a member's adminAddress is needed, such as 10.0.0.1:7401, [fd00::1]:7401 or https://db1.example.com:7401"
            )
        }
        (self.host, self.port) = (host, Int(port))
    }
}
