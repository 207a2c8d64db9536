// The functions of trireme_testing.h.
import CTriremeAPI
import Trireme
import TriremeCAPI
import TriremeCore
import TriremeTesting

private func testing(_ target: ErrorPointer, _ body: () throws -> Void) -> Int32 {
    reporting(to: target) { () throws(TriremeError) in
        do { try body() } catch {
            let sentence: Sentence = (error as? SimulationFailure).map { Sentence($0.reason) } ?? "\(error)"
            throw TriremeError((error as? TriremeError)?.code ?? .stateMachine, sentence)
        }
    }
}

/// `trireme_test_open`.
@_cdecl("trireme_test_open")
public func openTest(
    _ options: UnsafeRawPointer?, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?, _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        let result = try required(result, "test")
        result.pointee = nil
        let options = try trireme_test_options(reading: options)
        let instance = try ForeignInstance(
            ForeignMachine(options), version: options.version == 0 ? nil : Int(options.version))
        result.pointee = Unmanaged.passRetained(TestHandle(instance)).toOpaque()
    }
}

/// `trireme_test_free`.
@_cdecl("trireme_test_free")
public func freeTest(_ pointer: UnsafeRawPointer?) {
    guard let pointer, (try? TestHandle.at(pointer))?.test is ForeignInstance else { return }
    Unmanaged<TestHandle>.fromOpaque(pointer).release()
}

/// `trireme_simulate`.
@_cdecl("trireme_simulate")
public func simulateMachine(
    _ options: UnsafeRawPointer?,
    _ body: (@convention(c) (UnsafeRawPointer?, UnsafeRawPointer, UnsafeMutablePointer<trireme_error>) -> Int32)?,
    _ context: UnsafeRawPointer?, _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        let (options, body) = (try trireme_test_options(reading: options), try required(body, "body"))
        try check(flags: options.spared_faults, known: Int(SimulatedFaults.all.rawValue), of: "spared_faults")
        defer { AbortNote.name(nil) }
        do {
            try ForeignCluster.simulate(
                ForeignMachine(options), members: options.members == 0 ? 3 : Int(options.members),
                seeds: 1...UInt64(options.seeds == 0 ? 20 : options.seeds),
                faults: .all.subtracting(SimulatedFaults(rawValue: UInt8(options.spared_faults)))
            ) { cluster in
                AbortNote.name(cluster.seed)
                var why = trireme_error()
                why.size = UInt32(MemoryLayout<trireme_error>.size)
                let code = withExtendedLifetime(TestHandle(cluster)) {
                    body(context, Unmanaged.passUnretained($0).toOpaque(), &why)
                }
                guard code != 0 else { return }
                let sentence = withUnsafeBytes(of: why.message) {
                    String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
                }
                throw TriremeError(.stateMachine, sentence.isEmpty ? "the body has returned \(code)" : sentence)
            }
        } catch let failure as SimulationFailure {
            throw TriremeError(
                .stateMachine,
                "seed \(failure.seed): \(failure.reason)\nTo run it again, set TRIREME_SEED=\(failure.seed). TRIREME_TRACE=1 prints its faults."
            )
        }
    }
}

/// `trireme_test_step`.
@_cdecl("trireme_test_step")
public func takeTestStep(
    _ pointer: UnsafeRawPointer?, _ step: UnsafeRawPointer?,
    _ result: UnsafeMutablePointer<UnsafePointer<trireme_outcome>?>?, _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        let outcome = try TestHandle.at(pointer).take(trireme_step(reading: step))
        result?.pointee = outcome
    }
}

/// `trireme_test_open_session`.
@_cdecl("trireme_test_open_session")
public func openTestSession(
    _ pointer: UnsafeRawPointer?, _ name: UnsafePointer<CChar>?, _ result: UnsafeMutablePointer<UInt64>?,
    _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        try required(result, "session").pointee = TestHandle.at(pointer).test.openSession(user: text(name))
    }
}

/// `trireme_test_state`.
@_cdecl("trireme_test_state")
public func getTestState(
    _ pointer: UnsafeRawPointer?, _ partition: UInt32, _ result: UnsafeMutablePointer<UnsafeMutableRawPointer?>?,
    _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        try required(result, "state").pointee = TestedMachine.state(
            of: TestHandle.at(pointer).test.state(ofPartition: Int(partition)))
    }
}

/// `trireme_test_random`.
@_cdecl("trireme_test_random")
public func drawTestNumber(_ pointer: UnsafeRawPointer?) -> UInt64 {
    (try? TestHandle.at(pointer))?.test.nextRandom() ?? 0
}

/// `trireme_check_determinism`.
@_cdecl("trireme_check_determinism")
public func checkTestDeterminism(
    _ pointer: UnsafeRawPointer?, _ site: UnsafePointer<CChar>?, _ arguments: UnsafePointer<CChar>?,
    _ error: ErrorPointer
) -> Int32 {
    testing(error) {
        guard let instance = try TestHandle.at(pointer).test as? ForeignInstance else {
            throw TriremeError.argument(
                "this test is a simulated cluster, and the check repeats the steps of a single instance: make one")
        }
        let given = text(arguments).map {
            Array(CommandLine.arguments.prefix(1)) + $0.split(separator: " ").map(String.init)
        }
        try instance.checkDeterminism(at: text(site), arguments: given ?? CommandLine.arguments)
    }
}
