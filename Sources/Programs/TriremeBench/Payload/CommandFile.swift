// The file of `trireme bench --commands`: one command on each line. The controller reads it once, so it may be a pipe.
import Glibc
import Trireme
import TriremeTerminal

/// A line is a command as it stands, in UTF-8 and without its line end. In a file named `*.hex` a line has the command's bytes as hexadecimal digits.
package struct CommandFile {
    /// Makes a command of a line's JSON.
    package typealias Encoder = (ArraySlice<UInt8>) throws(TriremeError) -> [UInt8]

    package static let bytesMaximum: Int = 64 << 20
    package static let commandsMaximum: Int = 1_000_000

    private let path: String
    private let batchBytes: Int
    private let encoder: Encoder?

    package init(path: String, batchBytes: Int, encoder: Encoder? = nil) {
        (self.path, self.batchBytes, self.encoder) = (path, batchBytes, encoder)
    }

    /// Whether a file of this name has JSON, which a typed service needs in its own bytes.
    package static func isJSON(_ path: String) -> Bool {
        [".json", ".jsonl", ".ndjson"].contains { path.lowercased().hasSuffix($0) }
    }

    package func read() throws(CLIError) -> CommandPool {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw unreadable }
        defer { close(file) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 1 << 16)
        while bytes.count <= Self.bytesMaximum {
            let count = Glibc.read(file, &piece, piece.count)
            guard count >= 0 else { throw unreadable }
            guard count > 0 else { return try parse(bytes) }
            bytes += piece.prefix(count)
        }
        throw refusal("has more than \(Self.bytesMaximum >> 20) MiB: keep its first lines only")
    }

    package func parse(_ saved: [UInt8]) throws(CLIError) -> CommandPool {
        let text = SettingsEncoding.utf8(saved)
        let isHex = path.lowercased().hasSuffix(".hex")
        let longest = BenchOptions.commandBytesMaximum(batchBytes: batchBytes)
        var pool = CommandPool()
        var (rest, number) = (text[...], 0)
        while !rest.isEmpty {
            let line = rest.prefix { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
            rest = rest[line.endIndex...]
            rest = rest.dropFirst(rest.starts(with: "\r\n".utf8) ? 2 : 1)
            number += 1
            guard !line.contains(0) else {
                throw refusal(
                    "has a zero byte in line \(number), so it is not text: unpack it, save it as UTF-8, or write binary commands as "
                        + "hexadecimal lines into a file named *.hex")
            }
            if line.allSatisfy(Self.isBlank) { continue }
            let command = try isHex ? decode(line, number) : encode(line, number)
            guard command.count <= longest else {
                throw refusal(
                    "has a command of \(command.count) bytes in line \(number); a batch of \(batchBytes) bytes holds at most "
                        + "\(longest): shorten the line"
                        + (batchBytes < 61_440 ? ", or raise --batch-bytes (at most 61440)" : ""))
            }
            guard pool.count < Self.commandsMaximum else {
                throw refusal(
                    "has more than \(Format.grouped(Self.commandsMaximum)) commands: keep its first lines only")
            }
            pool.append(command)
        }
        guard pool.count > 0 else { throw refusal("has no commands: write one on each line") }
        return pool
    }

    private func encode(_ line: ArraySlice<UInt8>, _ number: Int) throws(CLIError) -> ArraySlice<UInt8> {
        guard let encoder else { return line }
        do { return try encoder(line)[...] } catch {
            throw refusal("has no command of the service in line \(number): \(error)")
        }
    }

    private func decode(_ line: ArraySlice<UInt8>, _ number: Int) throws(CLIError) -> ArraySlice<UInt8> {
        var digits: [UInt8] = []
        for (column, byte) in line.enumerated() where !Self.isBlank(byte) {
            guard let digit = Character(Unicode.Scalar(byte)).hexDigitValue else {
                throw refusal(
                    "has a character in line \(number), column \(column + 1), that is not a hexadecimal digit: a file named "
                        + "*.hex has only 0-9, a-f and spaces")
            }
            digits.append(UInt8(digit))
        }
        guard digits.count % 2 == 0 else {
            throw refusal("has \(digits.count) hexadecimal digits in line \(number): write two for each byte")
        }
        return stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }[...]
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }
    private func refusal(_ text: String) -> CLIError { CLIError("--commands \(path) \(text)") }
    private var unreadable: CLIError {
        refusal("cannot be read (\(String(cString: strerror(errno)))): name a file with one command on each line")
    }
}
