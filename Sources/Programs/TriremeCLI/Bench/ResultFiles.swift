// The options of a benchmark that leaves its figures as JSON, and as a page with a picture.
import ArgumentParser
import TriremeBench
import TriremeConfiguration

struct ResultFiles: ParsableArguments {
    @Option(help: ArgumentHelp("Write the result as JSON; - is standard output.", valueName: "file"))
    var json: String?
    @Option(help: ArgumentHelp("Write a page with the picture, for a browser.", valueName: "file.html"))
    var report: String?

    func validate() throws {
        for (option, path) in [("--json", json), ("--report", report)] {
            if let path, let refusal = OutputFile.refusal(path, option) { throw ValidationError(refusal.description) }
        }
    }

    func write(json figures: JSON, html: String) throws {
        if let json { try OutputFile.write(figures.text + "\n", to: json, "--json") }
        if let report { try OutputFile.write(html, to: report, "--report") }
    }
}
