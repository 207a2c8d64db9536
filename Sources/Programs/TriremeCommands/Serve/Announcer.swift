// Tells whoever started `trireme serve` how it fares: the terminal and the service manager.
import TriremeTerminal

struct Announcer: Sendable {
    let manager: ServiceManager = .ofThisProcess
    let isQuiet: Bool

    func say(_ line: String) { if !isQuiet { ServeOutput.write { Terminal.say(line) } } }

    /// Something that is no reason to end.
    static func warn(_ sentence: String?) {
        if let sentence { ServeOutput.write { Terminal.complain("trireme serve: \(sentence)") } }
    }
}
