// The counters of datagrams, paths and repair.
import TriremeRuntime
import TriremeTransport

extension CounterRow {
    static let network: [CounterRow] = [
        CounterRow("datagramsSent", "Datagrams sent.") {
            $0.network.batchDatagramsSent &+ $0.network.controlDatagramsSent
        },
        CounterRow("datagramsReceived", "Datagrams received and taken.") {
            $0.network.batchDatagramsReceived &+ $0.network.controlDatagramsReceived
        },
        CounterRow("bytesSent", "Bytes of the datagrams sent.") {
            $0.network.batchBytesSent &+ $0.network.controlBytesSent
        },
        CounterRow("bytesReceived", "Bytes of the datagrams received.") {
            $0.network.batchBytesReceived &+ $0.network.controlBytesReceived
        },
        CounterRow("droppedDatagrams", "Datagrams that this replica refused, for any reason.") { $0.network.refused },
        CounterRow("kernelDrops", "Datagrams that the kernel dropped, since a socket's buffer was full.") {
            $0.network.kernelDrops
        },
        CounterRow("receiveBuffersEmpty", "Times that no buffer was free to receive into.") {
            $0.network.receiveBuffersExhausted
        },
        CounterRow("sendErrors", "Datagrams that could not be sent.") {
            $0.network.sendErrors &+ $0.network.controlSendsDropped &+ $0.network.batchSendsDropped
        },
        CounterRow("datagramCopiesSent", "Datagrams sent, each counted once for every member that it was for.") {
            $0.network.copiesSent
        },
        CounterRow("datagramCopiesReceived", "Datagrams that arrived, taken or refused; probes are left out.") {
            // Probes are sent before anybody listens: they would look like losses.
            $0.network.batchDatagramsReceived &+ $0.network.controlDatagramsReceived &+ $0.network.refused
                &- $0.network.probesReceived
        },
        CounterRow("rateAdvicesSent", "Always 0: senders find their rate from receipts.") { _ in 0 },
        CounterRow("paceBytesPerSecond", "Rate at which this replica sends; 0: no limit.", .gauge) {
            $0.paceBytesPerSecond
        },
        CounterRow(
            "controlKernelDrops",
            "Control datagrams that the kernel dropped, since a socket's buffer was full; part of kernelDrops."
        ) {
            $0.network.controlKernelDrops
        },
        CounterRow(
            "batchDeliveriesMeant", "Datagrams of batches sent, each counted once for every member that it was for."
        ) {
            $0.network.batchDeliveriesMeant
        },
        CounterRow("batchDatagramsReceived", "Datagrams of batches received.") { $0.network.batchDatagramsReceived },
        CounterRow("batchesCopied", "Batches that had to be copied on arrival, since they came in fragments.") {
            $0.network.batchesCopied
        },
        CounterRow("batchBytesSent", "Bytes of batches sent.") { $0.network.batchBytesSent },
        CounterRow("batchBytesReceived", "Bytes of batches received.") { $0.network.batchBytesReceived },
    ]
    static let repair: [CounterRow] = [
        CounterRow("repairsAsked", "Requests that this replica sent for batches that did not arrive.") {
            $0.engine.repairsAsked
        },
        CounterRow("repairsSent", "Batches sent again to members that asked for them.") { $0.engine.repairsSent },
        CounterRow("batchesPassedOn", "Batches of others that this replica passed on along the ring.") {
            $0.engine.batchesPassedOn
        },
        CounterRow("repairedBytes", "Payload bytes of the batches sent again to members that asked for them.") {
            $0.engine.repairedBytes
        },
        CounterRow(
            "repairsPutOff",
            "Requests for lost batches that were cut short, because the link had no room."
        ) {
            $0.engine.repairsPutOff
        },
        CounterRow("streamBytesSent", "Bytes of decided entries and batches streamed to members that were far behind.")
        { $0.engine.streamBytesSent },
        CounterRow("packetsRepeated", "Packets of batches sent again, since no receipt confirmed them.") {
            $0.network.packetsRepeated
        },
        CounterRow("bytesRepeated", "Bytes of the packets sent again.") { $0.network.bytesRepeated },
        CounterRow("needlessRepeats", "Packets that counted as lost, and were only late.") {
            $0.network.needlessRepeats
        },
        CounterRow("receiptsSent", "Receipts for packets sent.") { $0.network.receiptsSent },
        CounterRow("decisionProbes", "Times that this replica asked for an overdue cut or vote.") {
            $0.engine.decisionProbes
        },
        CounterRow("loneBatches", "Own batches that travelled in the datagram of their cut.") { $0.engine.loneBatches },
        CounterRow("loneBatchesRepeated", "Lone batches that were overdue, and so were multicast again.") {
            $0.engine.loneBatchesRepeated
        },
        CounterRow("shortVotesSent", "Votes that went only to the members that waited for them.") {
            $0.engine.shortVotesSent
        },
        CounterRow("shortTurns", "Turns that left timeouts and housekeeping to a later one.") { $0.engine.shortTurns },
        CounterRow("duplicates", "Batches that arrived more than once.") { $0.engine.duplicates },
        CounterRow("earlyBatches", "Batches that arrived before their predecessor in the lane.") { $0.engine.early },
        CounterRow("refusedBatches", "Batches that were not taken, since they fit no lane or there was no room.") {
            $0.engine.refusedBatches
        },
        CounterRow("wrongDigests", "Batches whose digest did not fit those before them in their lane.") {
            $0.engine.wrongDigests
        },
        CounterRow("readBacks", "Batches read back from the log, since memory had no room for them.") {
            $0.engine.readBacks
        },
    ]
    static let refusals: [CounterRow] = Refusal.allCases.map { reason in
        let name = "\(reason)"
        return CounterRow("dropped" + name.prefix(1).uppercased() + name.dropFirst(), reason.sentence) {
            $0.network[reason]
        }
    }
    static let strangers: [CounterRow] = [
        CounterRow(
            "strangerAddress",
            "IPv4 address, as a number, of the last unknown sender: one that used a member's ID at another address. For IPv6: 2^32 plus its last 32 bits.",
            .gauge
        ) {
            $0.strangerAddress
        },
        CounterRow("strangerMember", "Member whose ID the last unknown sender used.", .gauge) { $0.strangerMember },
        CounterRow(
            "strangerHeardNanoseconds", "When the last unknown sender was heard, in nanoseconds since 1970; 0: never.",
            .gauge
        ) {
            $0.strangerHeard
        },
    ]
    static let paths: [CounterRow] = [
        CounterRow("pathMtuBytes", "Longest datagram that the paths to all members carry.", .gauge) { $0.mtuBytes },
        CounterRow(
            "membersByUnicast", "Members that get copies of their own, since multicast does not reach them.", .gauge
        ) {
            $0.membersByUnicast
        },
        CounterRow("multicastLosses", "Times that a member stopped hearing this replica's multicast.") {
            $0.network.multicastLosses
        },
        CounterRow("sourcePortChanges", "Times that lossy batches got another source port.") {
            $0.network.sourcePortChanges
        },
        CounterRow("groupsRejoined", "Times that this replica joined the multicast groups again.") {
            $0.network.groupsRejoined
        },
    ]
}
