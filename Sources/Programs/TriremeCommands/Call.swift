// `trireme call`: commands and queries for a typed service, as JSON.
import ArgumentParser
import Glibc
import Trireme
import TriremeCLISupport
import TriremeClient
import TriremeClientProtocol
import TriremeTerminal

struct Call: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract: "Send a typed service a command or a query as JSON, and print its reply.",
        discussion: """
            The cluster's schema says how the JSON becomes bytes. Without a request, this prints that schema. With -, it sends each \
            line of the standard input in turn, and stops at the first error.

            The exit code is 1 where a request had no effect, and 3 where a command may have been executed.

              trireme call 10.0.0.1:7500 '{"deposit": {"account": 7, "cents": 300}}'
              trireme call 10.0.0.1:7500 --query '{"balance": {"account": 7}}'
            """)
    /// No batch holds the command of a longer line.
    private static let lineBytesMaximum: Int = 64 << 20

    @OptionGroup var service: ServiceAddress
    @Argument(help: ArgumentHelp("The command or the query, or -. Put -- before a negative number.", valueName: "json"))
    var request: String?
    @Flag(help: "The request is a query, which changes nothing.")
    var query: Bool = false
    @Option(help: "In a cluster with shards: the key that the service gives this request. Another one is refused.")
    var key: String?
    @Flag(help: "The key is bytes, as pairs of hexadecimal digits.")
    var hex: Bool = false
    @OptionGroup var options: ServiceClientOptions

    func validate() throws {
        guard key == nil || shardKey != nil else {
            throw ValidationError("--key is not hexadecimal: give two digits for each byte, or leave out --hex")
        }
    }

    private var shardKey: ShardKey? {
        guard hex, let key else { return key.map { ShardKey(utf8: $0) } }
        let digits = key.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        guard digits.count == key.count, digits.count % 2 == 0 else { return nil }
        return ShardKey(stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) })
    }

    func run() throws {
        do {
            var settings = try options.settings(for: service)
            let coder = JSONCoder(try ServiceSchema.fetch(with: settings, timeout: .seconds(options.timeout)))
            guard let request else { return try Terminal.output(coder.schema.json) }
            settings.claimsRanges = true
            let shards = try blocking { [settings] in try await RemoteShards(settings.with(coder.schema)) }
            defer { blocking { await shards.close() } }
            guard key != nil || shards.map.shards.count == 1 else {
                throw CLIError("the cluster has \(shards.map.shards.count) shards: give the request's key with --key")
            }
            if request == "-" {
                try sendLines(to: shards, coder)
            } else {
                try send(Array(request.utf8), to: shards, coder)
            }
        } catch {
            let mayBeExecuted = [.outcomeUnknown, .replyDropped].contains((error as? TriremeError)?.code)
            throw fail("call", options.advising(error), code: mayBeExecuted ? 3 : 1)
        }
    }

    private func sendLines(to shards: RemoteShards, _ coder: JSONCoder) throws {
        var number = 0
        while let line = try Self.readLine() {
            number += 1
            guard line.contains(where: { $0 > 32 }) else { continue }
            do { try send(line, to: shards, coder) } catch {
                throw TriremeError(error.code, "line \(number): \(error.message)")
            }
        }
    }

    /// Bytes that are no UTF-8 stay as they are, so that the parser refuses them.
    private static func readLine() throws -> [UInt8]? {
        var line: [UInt8] = []
        while case let byte = getchar(), byte != EOF {
            guard byte != 10 else { return line }
            guard line.count < lineBytesMaximum else {
                throw CLIError("a line has more than \(lineBytesMaximum.grouped) bytes: give each request its own line")
            }
            line.append(UInt8(byte))
        }
        return line.isEmpty ? nil : line
    }

    private func send(_ json: [UInt8], to shards: RemoteShards, _ coder: JSONCoder) throws(TriremeError) {
        let request = try coder.encode(json, as: query ? .query : .command)
        let (bytes, key) = (ClaimedRange.append(shardKey?.range, to: request), shardKey ?? "")
        let reply = try blocking { [query] () throws(TriremeError) in
            query ? try await shards.read(bytes, key: key) : try await shards.submit(bytes, key: key)
        }
        do throws(TriremeError) {
            let value = try reply.span.bytes.withUnsafeBytes { (reply) throws(TriremeError) in
                try coder.decode(reply, as: query ? .answer : .reply, isReadable: options.readable)
            }
            try Terminal.output(value.line + "\n")
        } catch {
            throw query ? error : TriremeError(.replyDropped, "the command was executed, and \(error.message)")
        }
    }
}
