// Fetches the other members' /status for the live page.
import CTrireme
import FoundationEssentials
import Synchronization
import Trireme
import TriremeCore
import TriremeText

package final class OtherMembers: Sendable {
    package struct Place: Sendable {
        let id: Int
        let address: HostPort
        /// The member's host name, which its certificate may have in place of the address.
        let name: String?
        /// The address comes from a lookup of the name, so the certificate must have the name.
        let isLookedUp: Bool
        /// Whether the cluster file or the membership has this IP address. A member's own word is not enough for a secret.
        let isListed: Bool

        package init(id: Int, address: HostPort, name: String?, isLookedUp: Bool, isListed: Bool) {
            self.id = id
            self.address = address
            self.name = name
            self.isLookedUp = isLookedUp
            self.isListed = isListed
        }
    }
    package enum Finding: Sendable, Equatable {
        case status(JSON)
        /// Continues a sentence about the member's admin address.
        case failure(String)
    }
    typealias Look = Task<[Int: Finding], Never>

    static let silence: String = "does not answer"
    private static let intervalNanoseconds: UInt64 = 800_000_000

    private let gate: AdminGate
    private let statusPath: String
    private let timeoutMilliseconds: Int64
    /// The last look of each user, or the one in flight: however many browsers ask, the members are asked once a second.
    private let looks: Mutex<[String?: (look: Look, at: UInt64)]> = Mutex([:])

    package init(gate: AdminGate, shard: Int? = nil, timeoutMilliseconds: Int64? = nil) {
        statusPath = AdminProtocol.prefix(ofShard: shard) + "/status"
        self.gate = gate
        self.timeoutMilliseconds = timeoutMilliseconds ?? (gate.usesTLS ? 1_200 : 500)
    }

    /// Asks as the caller, so a user sees only those members that admit it.
    package func ask(_ places: [Place], for caller: AdminCaller) async -> [Int: Finding] {
        let look = looks.withLock { looks in
            // Under the lock, so that no other request has noted a later time.
            let now = trm_monotonic_nanoseconds()
            looks = looks.filter { now.elapsed(since: $0.value.at) < Self.intervalNanoseconds }
            if let recent = looks[caller.name] { return recent.look }
            let look = Look { await askNow(places, caller.credentials) }
            looks[caller.name] = (look, now)
            return look
        }
        return await look.value
    }

    private func askNow(_ places: [Place], _ credentials: BasicCredentials?) async -> [Int: Finding] {
        await withTaskGroup(of: (Int, Finding).self) { group in
            for place in places { group.addTask { (place.id, await self.ask(place, credentials)) } }
            var found: [Int: Finding] = [:]
            for await (id, finding) in group { found[id] = finding }
            return found
        }
    }

    private func ask(_ place: Place, _ credentials: BasicCredentials?) async -> Finding {
        guard var client = gate.client(for: place) else {
            return .failure("cannot be verified, since this host has no system authorities: set tls.authority")
        }
        client.timeoutMilliseconds = timeoutMilliseconds
        if place.isListed { client.credentials = credentials }
        do {
            let response = try await client.send(statusPath)
            switch response.status {
            case 200: return Self.status(of: place.id, in: response.body).map(Finding.status) ?? .failure(Self.silence)
            case 400 where !gate.usesTLS: return .failure("uses TLS, and this replica has no tls setting")
            case 401: return .failure(refusal(at: place))
            case 403 where AdminRefusal(received: String(decoding: response.body, as: UTF8.self)) == .otherHost:
                return .failure(#"serves only its own host: set usersFile and tls, or "access": "open""#)
            case 403: return .failure("needs a client certificate")
            default: return .failure(Self.silence)
            }
        } catch {
            switch error {
            case .unreachable, .stalled, .closed: return .failure(Self.silence)
            case .untrusted: return .failure("\(error): check the clocks and tls.authority")
            case .otherName where place.isLookedUp:
                return .failure("\(error): its certificate must list the host name \(place.name ?? "")")
            case .refusesCertificate:
                return .failure("refuses this replica's certificate: tls.clientAuthority must accept it as a client's")
            default: return .failure("\(error)")
            }
        }
    }

    private func refusal(at place: Place) -> String {
        if !gate.needsUsers { return "needs a user, and this replica has no usersFile" }
        if !gate.usesTLS { return "needs a user, and secrets are passed on only over TLS: set tls" }
        if !place.isListed { return "needs a user, and gets no secret until it is the member's adminAddress" }
        return "does not admit this user: give all members the same users file"
    }

    /// `nil` where another member has answered: a loopback address leads to a different one on each host.
    private static func status(of member: Int, in body: [UInt8]) -> JSON? {
        struct Sender: Decodable { let replica: Int }
        guard (try? JSONDecoder().decode(Sender.self, from: Data(body)))?.replica == member else { return nil }
        return try? JSONDecoder().decode(JSON.self, from: Data(body))
    }
}
