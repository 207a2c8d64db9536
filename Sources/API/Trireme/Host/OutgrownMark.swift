// Remembers that a directory is an old copy. A service manager starts it again and again, and one start may hear no member (PROTOCOL §9).
import TriremeConfiguration
import TriremeCore

struct OutgrownMark {
    private let file: SmallFile

    init(in directory: String) { file = SmallFile(path: directory + "/outgrown") }

    func check() throws(TriremeError) {
        guard (try? file.read(limit: 0)) != nil else { return }
        throw TriremeError(.storage, Advice.outgrown)
    }

    func note(failure: Sentence?) {
        if failure?.cause == .outgrown { _ = file.write(Array((Advice.outgrown.text + "\n").utf8)) }
    }
}
