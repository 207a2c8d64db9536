// What makes a typed service a program with the commands that production needs.
import Dispatch
import Glibc
import TriremeCommands
import TriremeTerminal

/// A program that runs a `ReplicatedService` as `trireme serve` runs the key-value store.
///
/// ```swift
/// @main struct Main: ServiceProgram {
///     static func make() -> Jobs { Jobs() }
/// }
/// ```
///
/// It has the commands `serve`, `cluster`, `recover`, `verify` and `schema`. Properties with `@Option` or `@Flag` become options of `serve`.
public protocol ServiceProgram: ParsableArguments, Sendable {
    /// The service that the replicas run.
    associatedtype Service: ReplicatedService

    /// Makes the service in its initial state, for each start of each shard and partition.
    ///
    /// It takes no options, since that state has to be the same at every replica and for ever. Configure a service by commands.
    static func make() -> Service

    /// A task of your own, such as a consumer of events or a port with another protocol. By default there is none.
    ///
    /// It starts once this process serves. It is cancelled when the process is told to end, and then has 5 s to return. If it returns
    /// earlier, the replica goes on. If it throws, the process ends with the exit code 1.
    func run(in process: ServiceProcess<Service>) async throws
}

extension ServiceProgram {
    /// Does nothing beside the replica.
    public func run(in process: ServiceProcess<Service>) async throws {}

    /// Runs the command that the arguments name, and ends the process.
    public static func main() {
        Terminal.programName = CommandLine.arguments.first?.split(separator: "/").last.map(String.init) ?? "service"
        do {
            var command: any ParsableCommand = try ProgramCommand<Self>.parseAsRoot()
            guard let serve = command as? Serve<TypedService<Self>> else { return try command.run() }
            // Before the first thread starts, which inherits that.
            _ = SignalWatch()
            // `serve` blocks its thread, and the program's tasks may need the main actor.
            let isReceiving = DispatchSemaphore(value: 0)
            DispatchQueue(label: "serve").async {
                SignalWatch.receiveOnThisThread()
                isReceiving.signal()
                do { try serve.run() } catch { ProgramCommand<Self>.exit(withError: error) }
                ProgramCommand<Self>.exit()
            }
            isReceiving.wait()
            dispatchMain()
        } catch {
            ProgramCommand<Self>.exit(withError: error)
        }
    }
}

private struct ProgramCommand<Program: ServiceProgram>: ParsableCommand {
    static var configuration: CommandConfiguration {
        typealias Served = TypedService<Program>
        return CommandConfiguration(
            commandName: Terminal.programName, abstract: "Runs the replicated service \(Program.Service.self).",
            discussion: "The command trireme has all others, such as status, call, member and backup.",
            version: "Trireme \(TriremeVersion.text)",
            subcommands: [
                Serve<Served>.self, Cluster<Served>.self, RecoverCommand<Served>.self,
                VerifyCommand<Program.Service>.self, SchemaCommand<Program.Service>.self,
            ])
    }
}
