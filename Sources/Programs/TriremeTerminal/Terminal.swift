// Lines for people, written at once and whole: several processes share one terminal.
import Glibc
import Synchronization
import TriremeConfiguration

package enum Terminal {
    private static let name: Mutex<String> = Mutex("trireme")
    /// What messages and advice call this program.
    package static var programName: String {
        get { name.withLock { $0 } }
        set { name.withLock { $0 = newValue } }
    }

    /// Whether a person reads standard output, and not a pipe or a file.
    package static var isInteractive: Bool { isatty(STDOUT_FILENO) == 1 }

    /// One line on standard output.
    package static func say(_ line: String) { write(line + "\n", to: STDOUT_FILENO) }
    /// One line on standard error.
    package static func complain(_ line: String) { write(line + "\n", to: STDERR_FILENO) }

    /// A command's result on standard output. Whoever needs it must hear that it is lost.
    package static func output(_ text: String) throws(TriremeError) {
        guard write(text, to: STDOUT_FILENO) else {
            throw TriremeError(.storage, "the output cannot be written (\(String(cString: strerror(errno))))")
        }
    }

    @discardableResult package static func write(_ text: String, to descriptor: Int32) -> Bool {
        var text = text
        return text.withUTF8 { bytes in
            var offset = 0
            while offset < bytes.count {
                let written = Glibc.write(descriptor, bytes.baseAddress! + offset, bytes.count - offset)
                // Nobody reads any more, or the disk is full: there is no one to tell.
                if written < 0 && errno != EINTR && errno != EAGAIN { return false }
                offset += max(0, written)
            }
            return true
        }
    }
}
