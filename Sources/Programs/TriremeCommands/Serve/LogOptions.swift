// The options of `serve` that say what it logs, and in which form.
import ArgumentParser
import Logging

struct LogOptions: ParsableArguments {
    enum Format: String, CaseIterable, ExpressibleByArgument {
        case text, json
    }
    enum Level: String, CaseIterable, ExpressibleByArgument {
        case debug, info, notice, warning, error

        var logged: Logger.Level { Logger.Level(rawValue: rawValue) ?? .info }
    }

    @Option(help: ArgumentHelp("With json, each line is one object, on the standard error.", valueName: "format"))
    var logFormat: Format = .text
    @Option(help: ArgumentHelp("The lowest level that is logged (default: info).", valueName: "level"))
    var logLevel: Level?
}
