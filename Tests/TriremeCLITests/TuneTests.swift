// `trireme tune` with a directory in place of "/", and a profile's placement on processors.
import ArgumentParser
import Foundation
import Testing
import TriremeCLI
import TriremeCommands
import TriremeRuntime
import TriremeTuning

@Suite struct TuneTests {
    /// Runs a subcommand as the shell would, and returns its exit code.
    private func run(_ arguments: String...) -> Int32 {
        do {
            var command = try TriremeCommand.parseAsRoot(["tune"] + arguments)
            try command.run()
            return 0
        } catch {
            return TriremeCommand.exitCode(for: error).rawValue
        }
    }
    private func root() throws -> String {
        let path = FileManager.default.temporaryDirectory.path + "/trireme-tune-\(UUID().uuidString)"
        for (directory, file, text) in [
            ("proc/sys/net/core", "rmem_max", "212992\n"), ("proc/sys/net/core", "wmem_max", "9999999\n"),
            ("sys/kernel/mm/transparent_hugepage", "enabled", "always madvise [never]\n"),
        ] {
            try FileManager.default.createDirectory(atPath: "\(path)/\(directory)", withIntermediateDirectories: true)
            try text.write(toFile: "\(path)/\(directory)/\(file)", atomically: false, encoding: .utf8)
        }
        return path
    }
    private func read(_ path: String) throws -> String {
        try String(contentsOfFile: path, encoding: .utf8).trimmingCharacters(in: .whitespacesAndNewlines)
    }

    @Test func checkTellsByItsExitCodeAndApplyMends() throws {
        let root = try root()
        defer { try? FileManager.default.removeItem(atPath: root) }
        let buffers = root + "/proc/sys/net/core/rmem_max"
        #expect(run("check", "--profile", "laptop", "--root", root) == 1)
        #expect(run("apply", "--profile", "laptop", "--root", root, "--dry-run") == 0)
        #expect(try read(buffers) == "212992")
        #expect(run("apply", "--profile", "laptop", "--root", root) == 0)
        #expect(try read(buffers) == "16777216")
        #expect(try read(root + "/sys/kernel/mm/transparent_hugepage/enabled") == "madvise")
        #expect(try read(root + "/proc/sys/net/core/wmem_max") == "9999999")
        #expect(run("check", "--profile", "laptop", "--root", root) == 0)
        #expect(run("check", "--profile", "desktop", "--root", root) == 2)
    }

    @Test func measureRefusesBeforeItChangesAnything() {
        #expect(run("measure", "net.core.rmem_max", "--pairs", "0") == 64)
        #expect(run("measure", "net.core.rmem_max", "--", "--json", "x") == 64)
        #expect(run("measure", "net.core.rmem_max", "--", "--rate", "fast") == 64)
        #expect(run("measure", "no.such.setting") == 2)
    }

    @Test func applyChangesOnlyTriremesCardAndUndoPutsItBack() throws {
        let root = try root()
        defer { try? FileManager.default.removeItem(atPath: root) }
        var files = [
            "sys/devices/system/cpu/online": "0-7", "sys/devices/system/node/node1/cpulist": "4-7",
            "sys/block/other/queue/scheduler": "none [bfq]", "sys/block/other/device/model": "x",
        ]
        for (card, interrupt) in [("eth1", 41), ("eth10", 42)] {
            for name in ["device/numa_node", "device/msi_irqs/\(interrupt)", "napi_defer_hard_irqs"] {
                files["sys/class/net/\(card)/\(name)"] = "1"
            }
            files["proc/irq/\(interrupt)/smp_affinity_list"] = "0-7"
        }
        for (name, text) in files {
            let file = URL(filePath: "\(root)/\(name)")
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try text.write(to: file, atomically: false, encoding: .utf8)
        }
        func changed() throws -> [String] {
            try files.keys.sorted().compactMap { name in
                let now = try read("\(root)/\(name)")
                return now == files[name] ? nil : "\(name) \(now)"
            }
        }
        #expect(run("apply", "--profile", "latency", "--root", root, "--interrupts") == 2)
        #expect(run("plan", "--root", root, "--interface", "eth2") == 2)
        for _ in 0..<2 {
            #expect(run("apply", "--profile", "latency", "--root", root, "--interrupts", "--interface", "eth1") == 0)
        }
        #expect(try changed() == ["proc/irq/41/smp_affinity_list 4", "sys/class/net/eth1/napi_defer_hard_irqs 2"])
        #expect(run("undo", "--root", root) == 0)
        #expect(try changed().isEmpty && read(root + "/proc/sys/net/core/rmem_max") == "212992")
    }

    @Test func aReplicaThatExceedsTheMemoryLimitOfItsContainerIsRefused() throws {
        #expect(ContainerLimits().refusal(bufferBytes: 1 << 40) == nil)
        #expect(ContainerLimits(memoryBytes: 100 << 20).refusal(bufferBytes: 42 << 20) == nil)
        let refusal = try #require(ContainerLimits(memoryBytes: 80 << 20).refusal(bufferBytes: 42 << 20))
        #expect(refusal.contains("is 80 MiB") && refusal.contains("takes 90 MiB"))
    }
}
