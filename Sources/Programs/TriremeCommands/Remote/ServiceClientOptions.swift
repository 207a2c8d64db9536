// The arguments with which `call` and `follow` reach a typed service.
import ArgumentParser
import Trireme
import TriremeClient

struct ServiceAddress: ParsableArguments {
    @Argument(help: ArgumentHelp("Where replicas listen for clients, with commas between.", valueName: "host:port"))
    var addresses: String
}

struct ServiceClientOptions: ParsableArguments {
    @Flag(help: "Print a UUID with its hyphens, and a Date as a text such as 2027-01-15T08:00:00Z.")
    var readable: Bool = false
    @Option(help: ArgumentHelp("How long to wait for a replica, and for each reply.", valueName: "seconds"))
    var timeout: Double = 10
    @Flag(help: "Use TLS. A user or a certificate implies it.")
    var tls: Bool = false
    @OptionGroup(title: "With users and TLS") var credentials: RemoteCredentials

    func validate() throws {
        guard (0.001...86_400).contains(timeout) else {
            throw ValidationError("--timeout is \(timeout); 0.001 to 86400 seconds are needed")
        }
        try credentials.check()
    }

    /// The client's own sentence says what is missing, and knows no options.
    func advising(_ error: any Error) -> any Error {
        guard let error = error as? TriremeError, error.code == .unauthenticated else { return error }
        return TriremeError(
            error.code,
            "\(error.message); the options for that are --tls, --authority, --user, --certificate and --private-key")
    }

    func settings(for service: ServiceAddress) throws -> RemoteSettings {
        var settings: RemoteSettings = try credentials.settings(
            for: service.addresses.split(separator: ",").map(String.init), usesTLS: tls)
        settings.timeout = .seconds(timeout)
        return settings
    }
}
