// Asks which keepers of the registers vote now. The gossip cannot tell that, since a host that runs may have lost its votes.

extension KeeperCalls {
    /// Ends once all that were asked have answered, or at the timeout.
    ///
    /// - Parameter done: gets the newest keepers that are known by then, and the incarnations that have answered.
    package func callRoll(
        asking isAsked: @escaping (_ host: Int) -> Bool, timeout: UInt64,
        done: @escaping (RegisterKeepers, _ voters: Set<Keeper>) -> Void
    ) {
        var voters: Set<Keeper> = []
        let id: ID = open([], timeout: timeout) { [self] in done(keepers, voters) }
        begin(id) { [self] in
            let hosts: [Int] = keepers.isGathering ? [] : keepers.quorum.hosts.filter(isAsked)
            voters = []
            guard !hosts.isEmpty else { return cancel(id) }
            ask(.query, for: id, at: hosts) { [self] keeper, _ in
                voters.insert(keeper)
                if voters.count == hosts.count { cancel(id) }
            }
        }
    }
}
