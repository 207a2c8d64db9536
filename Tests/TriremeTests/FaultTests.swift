// A whole replica on real files and sockets, in which one call to the kernel fails.
import CTrireme
import Foundation
import Testing
import Trireme
import TriremeExecution
import TriremeReports
import TriremeRuntime

/// One replica of a cluster of one, through a life: founded, used, ended, started again, used, ended.
private final class Life {
    let cluster: TestCluster
    let account = Account()

    init(number: Int) {
        cluster = TestCluster(members: 1, port: TestPorts.alone(number))
        cluster.configuration.segments = 4
    }

    func run() {
        for format in [true, false] {
            do {
                let host = try cluster.startBare(0, format: format)
                account.use(host, 12)
                cluster.stop(0)
            } catch {
                account.refused("\(error)")
            }
            guard account.refusals.isEmpty else { return }
        }
    }
    /// What is there when nothing fails any more; nil where the directory was never founded.
    func balance() -> Int64? {
        guard let host = try? cluster.startBare(0) else { return nil }
        defer { cluster.stop(0) }
        return Account().use(host, 1, amount: 0)
    }
}

@Suite("one call to the kernel fails, in a whole replica", .serialized)
struct FaultTests {
    /// Each site at its first, a middle or its last visit, in turn; `make soak` tries all three.
    @Test("each site: one sentence or no harm, and nothing acknowledged is lost")
    func everySite() throws {
        let isHunt = ProcessInfo.processInfo.environment["TRIREME_HUNT"] != nil
        let faults = try #require(Faults())
        faults.adopt()
        faults.disarm()
        var number = 0
        let quiet = Life(number: number)
        quiet.run()
        #expect(quiet.account.refusals.isEmpty && quiet.account.acknowledged == 24 && !quiet.account.stoodStill)
        let visits = faults.visits
        // What a replica on a disk goes through; an operation that a life no longer visits is noticed. One that is alone sends
        // nothing and joins no group: those two, like all others, are broken in Tests/CTriremeTests/faults_tests.c.
        let ofUring = [
            "ring_setup", "ring_probe", "ring_restrict", "ring_enable", "ring_register_self", "ring_register_files",
            "ring_update_file", "ring_register_region", "ring_buffers_register", "ring_enter", "ring_poll",
        ]
        let ofThreads = ["epoll_create", "epoll_control", "epoll_wait", "file_duplicate"]
        let byThreads = ProcessInfo.processInfo.environment["TRIREME_IO"] == "threads" || ThreadsAdvice.here() != nil
        for name in (byThreads ? ofThreads : ofUring) + [
            "ring_buffers_map", "ring_write", "ring_read", "ring_receive", "direct_open", "direct_flags",
            "direct_stat", "zero_open", "zero_write", "zero_sync", "lock_open", "lock_take",
            "directory_open", "directory_sync", "file_sync", "file_read", "file_write", "free_bytes", "page_open",
            "page_stat", "page_grow", "page_map", "socket", "socket_option", "socket_bind", "interface_list",
            "event_create", "event_signal", "region_map", "region_populate", "thread_create",
        ] {
            #expect(visits[Int(trm_site_find(name))] > 0, "\(name) is not visited")
        }
        var hits = 0
        for (site, name) in Faults.sites.enumerated() where visits[site] > 0 {
            let count = visits[site]
            for kind in FaultKind.all where kind.applies(to: name) {
                let all = [0, count / 2, count - 1]
                for skip in isHunt ? Set(all).sorted() : [all[number % 3]] {
                    if isHunt, kind.value != UInt64(EIO), skip != count / 2, !FaultKind.isTransfer(name) { continue }
                    number += 1
                    let life = Life(number: number)
                    faults.arm(UInt32(site), kind, skip: skip)
                    life.run()
                    hits += faults.hits > 0 ? 1 : 0
                    faults.disarm()
                    let what = "\(name) \(kind.name) at visit \(skip)"
                    let account = life.account
                    #expect(!account.stoodStill, "\(what): stands still")
                    for sentence in account.refusals {
                        #expect(sentence.count > 20 && !sentence.contains("\n"), "\(what): \"\(sentence)\"")
                    }
                    if let balance = life.balance() {
                        #expect(
                            balance >= account.acknowledged,
                            "\(what): \(balance) of \(account.acknowledged) acknowledged")
                        #expect(
                            balance <= account.submitted, "\(what): \(balance) of \(account.submitted) submitted")
                    } else {
                        #expect(
                            account.acknowledged == 0,
                            "\(what): acknowledged \(account.acknowledged), and does not start any more")
                    }
                }
            }
        }
        print("faults: \(number) lives of a replica, \(hits) of them with a fault")
        #expect(hits > number * 3 / 4)
    }

    @Test(
        "a write that fails ends the replica at once, with the segment and the reason; what it had under way is not acknowledged"
    )
    func writeFails() throws {
        let faults = try #require(Faults())
        faults.adopt()
        let lost = try #require(FaultKind.all.first { $0.name == "a lost result" })
        faults.arm(trm_site_find("ring_write"), lost, skip: 4, times: 0)
        let life = Life(number: 0)
        life.run()
        #expect(life.account.refusals.count == 1)
        #expect(life.account.refusals.first?.contains("log: a write at stream offset") == true)
        #expect(life.account.refusals.first?.contains("Input/output error") == true)
        #expect(life.account.acknowledged < 12)
    }
}
