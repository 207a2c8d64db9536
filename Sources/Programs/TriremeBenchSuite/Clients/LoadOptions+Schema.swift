// How the JSON commands of a file become the bytes of the typed service that is the target.
import TriremeBench
import TriremeClient
import TriremeTerminal

extension LoadOptions {
    /// `nil` unless the target is a typed service. Another service may take JSON as it stands.
    package func commandEncoder() throws(CLIError) -> CommandFile.Encoder? {
        guard hasTarget, !order.speaksRESP else { return nil }
        do throws(TriremeError) {
            let settings: RemoteSettings = LoadGroup.settings(order, lane: 0)
            let coder = JSONCoder(try ServiceSchema.fetch(with: settings, timeout: .seconds(10)))
            return { (line) throws(TriremeError) in try coder.encode(Array(line), as: .command) }
        } catch {
            guard error.code != .invalidArgument else { return nil }
            throw CLIError("--commands has JSON, and the target's schema cannot be fetched: \(error)")
        }
    }
}
