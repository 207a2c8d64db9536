// What `--at` takes: HOST:PORT, or a URL of an admin address.
import ArgumentParser
import Trireme

struct RemoteAddress: CustomStringConvertible {
    let host: String
    let port: Int
    /// Only an `http` URL goes without TLS.
    let isPlain: Bool

    var description: String { "\(host):\(port)" }

    init(_ text: String, option: String = "--at") throws {
        guard !text.contains("@") else {
            throw ValidationError("\(option) takes no user and no secret, since others can read arguments: use --user")
        }
        let scheme = ["http://", "https://"].first(where: text.lowercased().hasPrefix)
        var rest = text.dropFirst(scheme?.count ?? 0)
        if rest.last == "/" { rest.removeLast() }
        let parts = rest.split(separator: ":", omittingEmptySubsequences: false)
        isPlain = scheme == "http://"
        host = String(parts[0])
        let port =
            parts.count == 2 ? UInt16(parts[1]) : parts.count == 1 ? scheme.map { $0 == "http://" ? 80 : 443 } : nil
        guard let port, port > 0, IPv4.parse(host) != nil || HostName.isValid(host) else {
            throw ValidationError(
                "\(option) is \"\(text.printable)\"; a member's adminAddress is needed, such as 10.0.0.1:7401 or https://db1.example.com:7401"
            )
        }
        self.port = Int(port)
    }
}
