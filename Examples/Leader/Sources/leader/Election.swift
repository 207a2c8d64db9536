// Elects one leader among sites with one register. No clocks need to agree: each host only measures durations.
import TriremeShards

struct Election {
    enum News: Equatable {
        /// Send the token with everything that you do as the leader. A resource refuses a token below the highest that it has seen.
        case leads(token: UInt64)
        case follows(String)
        case unknown
    }
    private static let register: String = "leader"
    /// A leader that has not renewed for so long is replaced. It needs room for several round trips.
    private static let lease: Duration = .seconds(2)

    let registers: HostRegisters
    let name: String

    /// Runs until its task is cancelled.
    func run(tell: (News) -> Void) async {
        var seen: (token: UInt64?, since: ContinuousClock.Instant) = (nil, .now)
        repeat {
            // A read does not disturb the leader's renewals. A comparison that fails would.
            let found: Register?
            do { found = try await registers.read(Self.register, timeout: Self.lease) } catch {
                tell(.unknown)
                continue
            }
            if found?.token != seen.token { seen = (found?.token, .now) }
            if let found, .now < seen.since + Self.lease {
                // Its own name is left from a term that has ended.
                let holder = String(decoding: found.value, as: UTF8.self)
                tell(holder == name ? .unknown : .follows(holder))
            } else {
                await lead(after: found?.token, tell: tell)
            }
        } while (try? await Task.sleep(for: Self.lease / 8)) != nil
    }

    /// Returns when another host has won, or when a renewal is late.
    private func lead(after former: UInt64?, tell: (News) -> Void) async {
        var (token, first) = (former, UInt64?.none)
        repeat {
            // A slow reply, the pause and the next timeout together are shorter than the lease.
            let outcome = try? await registers.compareAndSet(
                Self.register, token: token, to: Array(name.utf8), timeout: Self.lease / 3)
            guard let outcome, outcome.isApplied, let renewed = outcome.register else { break }
            (token, first) = (renewed.token, first ?? renewed.token)
            tell(.leads(token: first ?? renewed.token))
        } while (try? await Task.sleep(for: Self.lease / 8)) != nil
        if first != nil { tell(.unknown) }
    }
}
