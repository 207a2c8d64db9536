// Three whole replicas on real files and sockets, one of which has its calls to the kernel fail: the other two go on.
import CTrireme
import Foundation
import Testing
import Trireme

/// A replica that does not start though nothing fails any more.
private struct Unstarted: Error, CustomStringConvertible { let description: String }

@Suite("one call to the kernel fails, in one of three replicas", .serialized)
struct ClusterFaultTests {
    /// Every site that a life of replica 0 visits, at a middle visit, in every way. Replicas 1 and 2 have no faults: they answer all
    /// the while. Afterwards replica 0 starts without faults, and all three give the same balance.
    @Test("the other two go on and agree, and nothing acknowledged is lost") func oneOfThree() throws {
        let faults = try #require(Faults())
        let trio = TestCluster(port: TestPorts.trio)
        defer { withExtendedLifetime(faults) { trio.stop(0) } }
        for replica in 0..<3 { try trio.startBare(replica, format: true) }
        // What is acknowledged by the healthy ones, and by the one with the fault.
        let healthy = Account()
        let faulty = Account()
        var lives = 0
        var ended = 0
        var refused = 0
        var startedAgain = 0
        var hits = 0

        /// Replica 0 starts with the fault that is armed and serves, between and after what the others serve.
        func live() {
            trio.stop(0)
            faults.adopt()
            let host = try? trio.startBare(0)
            faults.release()
            if host == nil { refused += 1 }
            for _ in 0..<3 {
                for replica in 1...2 { healthy.use(trio.bare[replica]!, 2) }
                if let host, host.failure == nil { faulty.use(host, 2) }
            }
            if host?.failure != nil { ended += 1 }
            hits += faults.hits > 0 ? 1 : 0
        }
        /// Without faults again: all replicas are asked through the log.
        func agree(_ what: String) throws {
            faults.disarm()
            trio.stop(0)
            // A ring that ended in the midst of a write keeps its sockets until the disk has ended that; a service manager, too, starts
            // it again.
            var tries = 0
            while true {
                do {
                    try trio.startBare(0)
                    break
                } catch {
                    tries += 1
                    guard tries < 10 else { throw Unstarted(description: "\(what): \(error)") }
                    startedAgain += 1
                }
            }
            for replica in 0..<3 {
                let asker = Account()
                var balance = asker.use(trio.bare[replica]!, 1, amount: 0)
                // It may just be catching up by a snapshot.
                while balance == nil, asker.unknown > 0, asker.unknown < 10 {
                    balance = asker.use(trio.bare[replica]!, 1, amount: 0)
                }
                let balanceText = balance.map(String.init) ?? "nothing (\(asker.refusals), \(asker.stoodStill))"
                #expect(
                    balance ?? -1 >= healthy.acknowledged + faulty.acknowledged
                        && balance ?? .max <= healthy.submitted + faulty.submitted,
                    "\(what): replica \(replica) answers \(balanceText); \(healthy.acknowledged) + \(faulty.acknowledged) acknowledged"
                )
            }
            #expect(healthy.refusals.isEmpty && !healthy.stoodStill, "\(what): \(healthy.refusals)")
            #expect(
                healthy.acknowledged + Int64(healthy.unknown) == healthy.submitted,
                "\(what): one of the healthy did not answer")
        }

        faults.disarm()
        live()
        let visits = faults.visits
        try agree("no fault")
        #expect(faulty.refusals.isEmpty && faulty.acknowledged == 6)
        // One that is not alone sends, joins and leaves groups.
        for name in ["ring_write", "ring_send", "ring_receive", "socket_bind", "socket_option", "file_read"] {
            #expect(visits[Int(trm_site_find(name))] > 0, "\(name) is not visited")
        }
        for (site, name) in Faults.sites.enumerated() where visits[site] > 0 {
            for kind in FaultKind.all where kind.applies(to: name) {
                lives += 1
                faults.arm(UInt32(site), kind, skip: visits[site] / 2)
                live()
                try agree("\(name), \(kind.name)")
            }
        }
        for sentence in faulty.refusals {
            #expect(sentence.count > 20 && !sentence.contains("\n"), "\"\(sentence)\"")
        }
        print(
            "faults: \(lives) lives of one of three, \(hits) of them with a fault, \(refused) that did not start, \(ended) that "
                + "ended; \(healthy.acknowledged) commands acknowledged by the other two, \(faulty.acknowledged) by it; "
                + "\(healthy.unknown + faulty.unknown) unknown, \(startedAgain) starts tried again")
        #expect(hits > lives * 3 / 4 && ended > 2)
    }
}
