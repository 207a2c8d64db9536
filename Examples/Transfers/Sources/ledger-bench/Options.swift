// What ledger-bench was asked to measure.

struct Options {
    enum Part: String {
        /// The ledger beside the control, and then a snapshot and a restart.
        case all
        /// Only the ledger's transfers. It prints JSON, for a comparison with other systems.
        case rate
        /// One state machine, without an engine.
        case alone
    }

    private(set) var accounts: Int = 1_000_000
    private(set) var transfers: Int = 1_000_000
    private(set) var part: Part = .all
    private(set) var directory: String = "/var/tmp"
    /// The first of 32.
    private(set) var port: UInt16 = 24_600

    init(_ words: some Collection<String>) throws(Failure) {
        var (rest, counts) = (words[...], [Int]())
        while let word = rest.popFirst() {
            let value: String = word.hasPrefix("--") ? rest.popFirst() ?? "" : word
            if word == "--part", let part = Part(rawValue: value) {
                self.part = part
            } else if word == "--data", !value.isEmpty {
                directory = value
            } else if word == "--port", let port = UInt16(value), (1_024...65_500).contains(port) {
                self.port = port
            } else if let count = Int(word), (2...100_000_000).contains(count), counts.count < 2 {
                counts.append(count)
            } else {
                throw Failure(
                    description:
                        "\"\(word == value ? word : word + " " + value)\" is not valid: give ACCOUNTS and TRANSFERS from 2 to "
                        + "100000000, --part all, rate or alone, --data DIRECTORY, or --port from 1024 to 65500")
            }
        }
        (accounts, transfers) = (counts.first ?? accounts, counts.dropFirst().first ?? transfers)
    }

    func opening(_ number: Int) -> Entry { .open(id: UInt128(number), currency: 978, overdraft: 1 << 50) }

    /// Between two random accounts.
    func transfer(_ number: Int) -> Entry {
        let dice = (UInt64(number + 1) &* 0x9E37_79B9_7F4A_7C15).byteSwapped &* 0xD6E8_FEB8_6659_FD93
        let payer = Int(dice >> 32) % accounts
        let payee = (payer + 1 + Int(dice & 0xFFFF_FFFF) % (accounts - 1)) % accounts
        return .book(
            id: UInt128(number),
            Transfer(payer: UInt128(payer), payee: UInt128(payee), amount: UInt128(1 + dice % 1_000), currency: 978))
    }
}
