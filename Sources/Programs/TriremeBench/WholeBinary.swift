// trireme-bench is built without the trait Programs, so that it compiles soon. It lacks what needs BoringSSL, SwiftNIO or shards.
import TriremeTerminal

extension CLIError {
    /// Tools/bench lists the same options, and builds the whole binary for them.
    package static func needsWholeBinary(_ option: String) -> CLIError {
        CLIError(
            "\(option) needs the whole binary, and this is trireme-bench: run ./run bench with the same options, which builds it"
        )
    }
}
