// How much each member gets of what it asks for. Else a liar's small requests would fill this member's turns and its uplink.

/// A member gets four shares in a timeout, and twice what is decided meanwhile. So an honest one catches up at any load.
struct DonorBudget {
    /// With this, a fetch outruns a liar's requests for newer snapshots at any settings.
    private static let leastBytesPerMicrosecond: Int = 20

    private let shareBytes: Int
    private let shareTime: UInt64
    /// By member: the bytes that it has got, and that time has not paid for yet.
    private var debts: [Int]
    private var paidAt: UInt64 = 0
    /// The newest one of each member. It waits, since a refusal would cost an honest member a whole timeout.
    private var requests: [(member: Int, message: Message)] = []

    init(_ settings: MemberSettings, _ terms: ClusterTerms) {
        shareBytes = SnapshotFetch.piecesAtOnce * (terms.batchBytes + Batch.overheadBytes)
        shareTime = min(settings.timeout / 4, UInt64(shareBytes / Self.leastBytesPerMicrosecond))
        debts = Array(repeating: 0, count: terms.members)
    }

    mutating func advance(to now: UInt64) {
        guard now - paidAt >= shareTime / 8 else { return }
        pay(shareBytes * Int(now - exchange(&paidAt, with: now)) / Int(shareTime))
    }
    mutating func noteDecided(bytes: Int) { pay(2 * bytes) }
    private mutating func pay(_ bytes: Int) {
        for member in debts.indices { debts[member] = max(debts[member] - bytes, 0) }
    }

    /// Returns whether the member gets so much now.
    mutating func take(_ bytes: Int, for member: Int) -> Bool {
        guard debts[member] < shareBytes else { return false }
        debts[member] += bytes
        return true
    }

    mutating func note(request: Message, of member: Int) {
        requests.removeAll { $0.member == member }
        requests.append((member, request))
    }

    /// Answers the requests for pieces and for history whose members have room.
    ///
    /// - Parameter answer: returns how many bytes it has sent.
    mutating func answerRequests(_ answer: (Message, _ member: Int) -> Int) {
        for (member, request) in exchange(&requests, with: []) {
            if debts[member] < shareBytes {
                debts[member] += answer(request, member)
            } else {
                note(request: request, of: member)
            }
        }
    }
}
