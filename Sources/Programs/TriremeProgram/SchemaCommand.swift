// `schema`: the types of this program's service.
import TriremeCLISupport
import TriremeCommands
import TriremeTerminal

struct SchemaCommand<Service: ReplicatedService>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "schema", abstract: "Print the schema of this program's service, as JSON.",
            discussion: "It needs no cluster. `trireme call ADDRESS` prints the schema that is in force in one.")
    }

    func run() throws {
        do { try Terminal.output(ServiceSchema(Service.self).json) } catch { throw fail("schema", error) }
    }
}
