// The end of a front end whose replica lives on for a moment: what clients have sent is answered, and then they are let go.

extension RespServer {
    /// Takes no more connections, and ends each one behind the reply to its next command: a client that sends one after another then finds
    /// the end before it sends, and knows what became of every command. Whoever sends nothing meanwhile is cut off at the end.
    ///
    /// - Parameters:
    ///   - idleMilliseconds: how long to wait for connections on which nothing is under way.
    ///   - milliseconds: how long in all. After half of it no command is taken, since a deep pipeline never pauses by itself.
    ///     After three quarters a WAIT that is still in flight gets `UNKNOWN`.
    package func retire(idleMilliseconds: Int, milliseconds: Int) async {
        await sockets.close(for: loops)
        for loop in loops { try? await loop.eventLoop.submit { loop.retire() }.get() }
        var waited = 0
        while waited < milliseconds {
            var busy = 0
            var open = 0
            for loop in loops {
                if waited >= milliseconds / 2 { loop.eventLoop.execute { loop.stopTakingCommands() } }
                if waited >= milliseconds / 4 * 3 { loop.eventLoop.execute { loop.abandonWaits() } }
                let counts = (try? await loop.eventLoop.submit { loop.connectionCounts }.get()) ?? (open: 0, busy: 0)
                open += counts.open
                busy += counts.busy
            }
            guard open > 0, busy > 0 || waited < idleMilliseconds else { return }
            try? await Task.sleep(for: .milliseconds(5))
            waited += 5
        }
    }
}

extension RespLoop {
    /// On the loop's thread.
    package func retire() {
        for connection in connections { connection?.ending.retire() }
    }
    /// Each connection ends behind the replies to the commands that it has submitted. Its later ones are not executed.
    package func stopTakingCommands() {
        for connection in openConnections where !connection.ending.isPassing {
            connection.ending.stopTakingCommands()
            connection.resume()
        }
    }
    package func abandonWaits() {
        for connection in openConnections { connection.completeWait(connection.waiting.number, .unknown(.ended)) }
    }
    /// Connections, and those on which something is under way.
    package var connectionCounts: (open: Int, busy: Int) {
        let open = openConnections
        return (open.count + closingCount, open.count(where: \.isBusy) + closingCount)
    }
}
