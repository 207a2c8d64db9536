// Tells whoever started `trireme serve` how it fares: the terminal and the service manager.
import TriremeTerminal

struct Announcer: Sendable {
    let manager: ServiceManager = .ofThisProcess
    let isQuiet: Bool

    func say(_ line: String) { if !isQuiet { ServeOutput.shared.tell(line, level: .info) { Terminal.say(line) } } }

    /// Something that is no reason to end.
    static func warn(_ sentence: String?) {
        guard let sentence else { return }
        ServeOutput.shared.tell(sentence, level: .warning) {
            Terminal.complain("\(Terminal.programName) serve: \(sentence)")
        }
    }
}
