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

    @Test func placementBecomesProcessors() throws {
        func place(_ placement: Profile.Placement, _ processors: [Int]) throws -> Placement {
            try Placement(placement, processors: processors, node: { $0 / 4 })
        }
        let any = try place(.init(.any, idle: .block), [0, 1])
        #expect(any.reactorCPU == nil && any.node == nil && any.idle == .block && any.share == 2)
        let own = try place(.init(.own, isOnNode: true, idle: .adaptive, spinMicroseconds: 20), [2, 3, 4, 5, 6])
        #expect(own.reactorCPU == 6 && own.node == 1 && own.idle == .adaptive(spinNanoseconds: 20_000))
        // Threads that execute stay on its node.
        #expect(own.executionCPUs == [5, 4] && own.share == 3)
        let fifth = try place(.init(.number(5), idle: .spin), [4, 5])
        #expect(fifth.reactorCPU == 5 && fifth.executionCPUs.isEmpty && fifth.idle == .spin)
        let error = #expect(throws: TuningError.self) { try place(.init(.number(0), idle: .spin), [4, 5]) }
        #expect(error?.description.contains("this process may use 4, 5") == true)
        #expect(Placement(idle: .spin).warning(processors: [3]) != nil)
        #expect(Placement(idle: .spin).warning(processors: [3, 4]) == nil)
        #expect(Placement(idle: .block).warning(processors: [3]) == nil)
    }

    private func standard(_ processors: [Int], quota: Int? = nil, replicasHere: Int, replica: Int) -> Placement {
        .standard(processors.map { HostProcessor($0) }, quota: quota, replicasHere: replicasHere, replica: replica)
    }
    @Test func theStandardPlacementStaysWithinTheProcessesProcessors() {
        #expect(standard([0, 1, 2], replicasHere: 1, replica: 0).reactorCPU == nil)
        #expect(standard([8, 9, 10, 11], replicasHere: 1, replica: 0).reactorCPU == 8)
        #expect(standard(Array(4..<16), replicasHere: 3, replica: 2).reactorCPU == 12)
        #expect(!Placement.processors.isEmpty)
        // With a quota: not pinned.
        let many = Array(0..<64)
        #expect(
            standard(many, quota: 4, replicasHere: 1, replica: 0).idle == .adaptive(spinNanoseconds: 50_000))
        for quota in [3, 4] {
            let placement = standard(many, quota: quota, replicasHere: 1, replica: 0)
            #expect(placement.reactorCPU == nil && placement.executionCPUs.isEmpty && placement.share == quota)
        }
        #expect(standard(many, quota: 3, replicasHere: 1, replica: 0).idle == .block)
        #expect(Placement(idle: .spin).warning(processors: many, quota: 1) != nil)
    }

    @Test func aReactorThatSharesProcessorsYieldsWhileItPolls() {
        var shared = standard([0, 1], replicasHere: 3, replica: 0)
        var own = standard([0, 1, 2, 3], replicasHere: 1, replica: 0)
        #expect(shared.idle == .yielding(spinNanoseconds: 0))
        shared.poll(forNanoseconds: 7)
        own.poll(forNanoseconds: 7)
        #expect(shared.idle == .yielding(spinNanoseconds: 7) && own.idle == .adaptive(spinNanoseconds: 7))
        shared.poll(forNanoseconds: 0)
        #expect(shared.idle == .block)
    }

    @Test func aReplicaThatExceedsTheMemoryLimitOfItsContainerIsRefused() throws {
        #expect(ContainerLimits().refusal(bufferBytes: 1 << 40) == nil)
        #expect(ContainerLimits(memoryBytes: 100 << 20).refusal(bufferBytes: 42 << 20) == nil)
        let refusal = try #require(ContainerLimits(memoryBytes: 80 << 20).refusal(bufferBytes: 42 << 20))
        #expect(refusal.contains("is 80 MiB") && refusal.contains("takes 90 MiB"))
    }
}
