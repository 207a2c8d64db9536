// The end of a front end whose replica lives on for a moment: what clients have sent is answered, and then they are let go.

extension RespServer {
    /// How long pipelines that still flow may prolong a shutdown. Docker kills a process 10 s after SIGTERM.
    private static var flowMilliseconds: Int { 5_000 }

    /// Takes no more connections, and ends each one behind the replies to its next command or pipeline: a client then finds
    /// the end before it sends, and knows what became of every command. Whoever sends nothing meanwhile is cut off at the end.
    ///
    /// - Parameters:
    ///   - idleMilliseconds: how long to wait for connections on which nothing is under way.
    ///   - milliseconds: how long in all. After half of it no command is taken, since a deep pipeline never pauses by itself.
    ///     After three quarters a WAIT that is still in flight gets `UNKNOWN`. Up to ``flowMilliseconds`` in which a pipeline flows do not
    ///     count. After those, the rest of each pipeline is refused.
    package func retire(idleMilliseconds: Int, milliseconds: Int) async {
        await sockets.close(for: loops)
        for loop in loops { try? await loop.eventLoop.submit { loop.retire() }.get() }
        var waited = 0
        var flowed = 0
        let start = ContinuousClock.now
        var isOver = false
        // The last round begins after the time is up, so a stalled machine skips none of the steps.
        while !exchange(&isOver, with: waited >= milliseconds) {
            var busy = 0
            var open = 0
            var isFlowing = false
            for loop in loops {
                if flowed >= Self.flowMilliseconds { loop.eventLoop.execute { loop.refusePipelines() } }
                if waited >= milliseconds / 2 { loop.eventLoop.execute { loop.stopTakingCommands() } }
                if waited >= milliseconds / 4 * 3 { loop.eventLoop.execute { loop.abandonWaits() } }
                let mayCutIdle = waited >= idleMilliseconds
                let review = loop.eventLoop.submit { loop.reviewShutdown(mayCutIdle: mayCutIdle) }
                let counts = (try? await review.get()) ?? (open: 0, busy: 0, isFlowing: false)
                open += counts.open
                busy += counts.busy
                isFlowing = isFlowing || counts.isFlowing
            }
            guard open > 0, busy > 0 || waited < idleMilliseconds else { return }
            try? await Task.sleep(for: .milliseconds(5))
            let passed = Int((.now - start) / .milliseconds(1)) - waited - flowed
            if isFlowing, flowed < Self.flowMilliseconds { flowed += passed } else { waited += passed }
        }
    }
}

extension RespLoop {
    /// On the loop's thread.
    package func retire() {
        for connection in connections { connection?.ending.retire() }
    }
    /// If all connections are idle and may be cut, they take no more commands. Otherwise a pipeline could begin just before the exit.
    fileprivate func reviewShutdown(mayCutIdle: Bool) -> (open: Int, busy: Int, isFlowing: Bool) {
        let counts = connectionCounts
        if mayCutIdle, counts.busy == 0 { stopTakingCommands() }
        return (counts.open, counts.busy, openConnections.contains(where: \.isFlowing))
    }
    package func refusePipelines() {
        for connection in openConnections where connection.ending.awaitsPause && !connection.ending.isRefusing {
            connection.refuseRest(with: RespError.refused)
        }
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
