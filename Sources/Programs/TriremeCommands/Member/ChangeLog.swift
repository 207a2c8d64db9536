// One line in the log for each administrative request: who asked, from where, and what came of it.
import Logging
import Trireme

struct ChangeLog: Sendable {
    let logger: Logger
    let caller: String
    let request: String

    func note(_ result: String) { logger.notice("\("\(caller) asked for: \(request); \(result)".printable)") }

    func answer(_ body: () throws -> String) throws -> String {
        do {
            let line = try body()
            note("it was accepted")
            return line
        } catch {
            note("it was refused: \(error)")
            throw error
        }
    }
}
