// A line "ACCOUNT AMOUNT" adds the amount and is answered with the new balance.
import Foundation
import Trireme

private func answer(_ line: String, _ replica: ServiceReplica<Ledger>) async -> String {
    let words = line.split(separator: " ")
    guard words.count == 2, let account = Int(words[0]), let amount = Int(words[1]) else {
        return "\"\(line)\" is not an account and an amount, such as: 7 100"
    }
    do {
        return "\(try await replica.submit(.book(account: account, amount: amount), timeout: .seconds(5)))"
    } catch {
        return "\(error.code): \(error)"
    }
}

/// A thread reads the lines, and a task answers them in their order.
private func serve(_ connection: Int32, _ replica: ServiceReplica<Ledger>) {
    let (lines, reader) = AsyncStream.makeStream(of: String.self)
    Task {
        for await line in lines {
            let text = await answer(line, replica) + "\n"
            _ = send(connection, text, text.utf8.count, Int32(MSG_NOSIGNAL))
        }
        close(connection)
    }
    let stream = fdopen(dup(connection), "r")
    var line: UnsafeMutablePointer<CChar>?
    var capacity = 0
    while getline(&line, &capacity, stream) > 0 {
        reader.yield(String(cString: line!).trimmingCharacters(in: .whitespacesAndNewlines))
    }
    free(line)
    fclose(stream)
    reader.finish()
}

func listen(port: UInt16, _ replica: ServiceReplica<Ledger>) throws {
    let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
    var isReused: Int32 = 1
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &isReused, 4)
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = inet_addr("127.0.0.1")
    let isBound = withUnsafeBytes(of: &address) {
        bind(listener, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, socklen_t($0.count)) == 0
    }
    guard isBound, listen(listener, 64) == 0 else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EADDRINUSE) }
    Thread.detachNewThread {
        while true {
            let connection = accept(listener, nil, nil)
            if connection >= 0 { Thread.detachNewThread { serve(connection, replica) } }
        }
    }
}

/// Returns when the process is told to end.
func endIsWanted() async {
    let (signals, told) = AsyncStream.makeStream(of: Void.self)
    let sources = [SIGTERM, SIGINT].map { number in
        signal(number, SIG_IGN)
        return DispatchSource.makeSignalSource(signal: number)
    }
    for source in sources {
        source.setEventHandler { told.yield() }
        source.resume()
    }
    for await _ in signals { break }
    for source in sources { source.cancel() }
}
