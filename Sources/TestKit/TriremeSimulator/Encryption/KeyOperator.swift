// The operator of the encrypted mix: switches encryption on, and then rotates keys for ever, one host at a time.
import TriremeConfiguration
import TriremeCore
import TriremeTransport

#if Encryption
    import TriremeEncryption
#endif

extension Scenario {
    /// The run that a seed of the encrypted mix stands for: one of the standard, wide or combined mix. Half of the standard ones begin in plaintext.
    package static func encrypted(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x656E_6372_7970, seed))
        let kind = random.below(4)
        var s: Scenario = kind == 0 ? .combined(seed: seed) : kind == 1 ? .wide(seed: seed) : .standard(seed: seed)
        if kind > 1 { s.mix = .encrypted }
        s.encryption = kind == 2 ? .off : .require
        s.faults += [.crash, .replay].filter { !s.faults.contains($0) }
        s.faultIntervalNanoseconds = min(s.faultIntervalNanoseconds, 30_000_000)
        s.replay = "--mix encrypted"
        return s
    }
}

final class KeyOperator {
    /// What the cluster file says to a replica that starts now.
    private(set) var mode: Configuration.Encryption
    /// Each host's key file.
    private(set) var files: [[any SharedSecret]]
    private var random: CoreRandom

    init(mode: Configuration.Encryption, members: Int, random: CoreRandom) {
        var random = random
        self.mode = mode
        files = Array(repeating: [Self.secret(1, &random)], count: members)
        self.random = random
    }

    static func secret(_ number: UInt16, _ random: inout CoreRandom) -> any SharedSecret {
        #if Encryption
            let bytes = (0..<Secret.byteCount).map { _ in UInt8(random.below(256)) }
            return Secret(number: number, cipher: random.below(4) == 0 ? .chaCha : .aes, bytes: bytes)
        #else
            preconditionFailure("the encrypted mix needs the trait Encryption")
        #endif
    }

    func lacksNewestSecret(_ host: Int) -> Bool { files.contains { $0.last!.number > files[host].last!.number } }

    /// Takes the manual's next step.
    ///
    /// - Parameter running: nil for a replica that is down.
    /// - Returns: a replica that has to restart.
    func step(running: [EncryptingProcess?], counts: inout EncryptionCounts) -> Int? {
        if let outdated = running.indices.first(where: { running[$0].map { $0.mode != mode } ?? false }) {
            return outdated
        }
        guard mode == .require else {
            mode = mode == .off ? .accept : .require
            if mode == .require { counts.switches += 1 }
            return nil
        }
        let newest = files.map { $0.last! }.max { $0.number < $1.number }!
        let lacking = files.indices.filter { files[$0].last!.number != newest.number }
        let keeping = files.indices.filter { files[$0].count > 1 }
        let host = random.pick(!lacking.isEmpty ? lacking : !keeping.isEmpty ? keeping : Array(files.indices))
        let file =
            !lacking.isEmpty
            ? files[host] + [newest] : !keeping.isEmpty ? [newest] : [newest, Self.secret(newest.number + 1, &random)]
        // A replica refuses to drop the only secret that works. The operator then waits.
        guard running[host]?.ring?.replace(by: file) ?? true else { return nil }
        files[host] = file
        if lacking.isEmpty, keeping.count == 1 { counts.rotations += 1 }
        return nil
    }
}
