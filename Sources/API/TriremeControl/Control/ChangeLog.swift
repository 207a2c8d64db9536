// One line in the log for each administrative request: who asked, from where, and what came of it.
import Logging

package struct ChangeLog: Sendable {
    private let logger: Logger
    private let caller: String
    private let request: String

    package init(logger: Logger, caller: String, request: String) {
        (self.logger, self.caller, self.request) = (logger, caller, request)
    }

    package func note(_ result: String) { logger.notice("\("\(caller) asked for: \(request); \(result)".printable)") }

    package func answer(_ body: () throws -> String) throws -> String {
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
