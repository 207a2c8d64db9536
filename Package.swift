// swift-tools-version: 6.2
import PackageDescription

// MARK: How targets are declared

let settings: [SwiftSetting] = [
    .enableExperimentalFeature("Lifetimes"), .enableExperimentalFeature("AddressableParameters"),
]
/// For tests that compute little themselves: they compile in a third of the time.
let unoptimized = settings + [.unsafeFlags(["-Onone"])]

func module(_ name: String, _ dependencies: Target.Dependency..., resources: [Resource]? = nil) -> Target {
    .target(name: name, dependencies: dependencies, resources: resources, swiftSettings: settings)
}
func executable(_ name: String, _ dependencies: Target.Dependency..., path: String? = nil) -> Target {
    .executableTarget(name: name, dependencies: dependencies, path: path, swiftSettings: settings)
}
func suite(_ name: String, _ dependencies: Target.Dependency...) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: unoptimized)
}
/// Places each target in a folder of its name, or of its `path`, within `folder`.
func layer(_ folder: String, _ targets: Target...) -> [Target] {
    for target in targets { target.path = "\(folder)/\(target.path ?? target.name)" }
    return targets
}

// MARK: What a trait adds. A service that embeds Trireme with `traits: []` fetches only swift-log and swift-collections.

func product(_ name: String, of package: String, with trait: String) -> Target.Dependency {
    .product(name: name, package: package, condition: .when(traits: [trait]))
}
func nio(_ name: String) -> Target.Dependency { product(name, of: "swift-nio", with: "Admin") }
func inWholeBinary(_ name: String) -> Target.Dependency { .target(name: name, condition: .when(traits: ["Programs"])) }
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let heap = Target.Dependency.product(name: "HeapModule", package: "swift-collections")
let arguments = Target.Dependency.product(
    name: "ArgumentParser", package: "swift-argument-parser", condition: .when(traits: ["Bench", "Program"]))
let histogram = product("Histogram", of: "hdrhistogram-swift", with: "Bench")
let metrics = product("CoreMetrics", of: "swift-metrics", with: "Metrics")
let nioSSL = product("NIOSSL", of: "swift-nio-ssl", with: "Encryption")
let encryption = Target.Dependency.target(name: "TriremeEncryption", condition: .when(traits: ["Encryption"]))
let tls = Target.Dependency.target(name: "TriremeTLS", condition: .when(traits: ["Encryption"]))
let access = Target.Dependency.target(name: "TriremeAccess", condition: .when(traits: ["Encryption"]))
let admin = Target.Dependency.target(name: "TriremeAdmin", condition: .when(traits: ["Admin"]))
let lz4 = Target.Dependency.target(name: "CLZ4", condition: .when(traits: ["Compression"]))

// MARK: The layers, which docs/internals/architecture.md draws

/// The protocol, which decides and does no I/O, and below it the few values that a remote client needs too.
let core = layer("Sources/Core", module("TriremeBasics"), module("TriremeCore", "TriremeBasics"))

/// What the engine, the API and the clients all speak. Nothing here needs a replica or the shim.
let base = layer(
    "Sources/Base",
    module("TriremeConfiguration", "TriremeBasics"),
    module("TriremeStateMachine", "CTriremeMemory"),
    module("TriremeWire", "CTriremeMemory", "TriremeStateMachine"),
    .target(name: "CTriremeClock"),
    .target(name: "CTriremeMemory"),
    module(
        "TriremeRequests", "CTriremeClock", "TriremeBasics", "TriremeConfiguration", "TriremeStateMachine",
        "TriremeWire", deque),
    .target(name: "CTriremeThread"),
    module("TriremeAwaits", "CTriremeMemory", "CTriremeThread", "TriremeConfiguration", "TriremeRequests", deque),
    module(
        "TriremeTransactions", "TriremeAwaits", "TriremeBasics", "TriremeConfiguration", "TriremeRequests",
        "TriremeStateMachine", "TriremeWire"),
    module("TriremeSchema", "TriremeConfiguration", "TriremeStateMachine", "TriremeTransactions", "TriremeWire"),
    module("TriremeRegisters", "TriremeBasics", "TriremeConfiguration", "TriremeWire"),
    module("TriremeText", "TriremeConfiguration"))

/// One replica: the protocol's disk and network, and its threads.
let engine = layer(
    "Sources/Engine",
    module("TriremeStorage", "CTrireme", "TriremeCore"),
    module("TriremeTransport", "CTrireme", "TriremeCore"),
    module(
        "TriremeRuntime", "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeRequests", "TriremeStateMachine",
        "TriremeStorage",
        "TriremeTransport", lz4),
    module(
        "TriremeExecution", "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeRuntime", "TriremeSchema",
        "TriremeStateMachine",
        "TriremeStorage", "TriremeTransactions", "TriremeWire"),
    module("TriremeReports", "CTrireme", "TriremeCore", "TriremeRuntime", "TriremeStorage", "TriremeTransport"),
    module(
        "TriremePlacement", "CTrireme", "TriremeConfiguration", "TriremeRuntime", "TriremeStorage", "TriremeTransport"),
    .target(name: "CTrireme", dependencies: ["CTriremeClock"]),
    .systemLibrary(name: "CLZ4"))

/// What a service imports, and what an operator's commands need of it.
let api = layer(
    "Sources/API",
    module(
        "Trireme", "CTrireme", "TriremeAwaits", "TriremeConfiguration", "TriremeControl", "TriremeCore",
        "TriremeExecution",
        "TriremePlacement", "TriremeReports",
        "TriremeRequests", "TriremeRuntime", "TriremeStateMachine", "TriremeStorage", "TriremeTransport",
        "TriremeTyped", "TriremeWire", encryption, logging, deque),
    module(
        "TriremeTyped", "TriremeAwaits", "TriremeConfiguration", "TriremeRequests", "TriremeSchema",
        "TriremeStateMachine",
        "TriremeTransactions", "TriremeWire"),
    module("TriremeControl", "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeRuntime", logging))

/// Clients on other hosts, and the listener that serves them.
let remote = layer(
    "Sources/Remote",
    module(
        "TriremeClientProtocol", "CTriremeSockets", "TriremeBasics", "TriremeConfiguration", "TriremeRequests",
        "TriremeTyped", "TriremeWire", tls),
    module(
        "TriremeClient", "CTriremeSockets", "TriremeAwaits", "TriremeBasics", "TriremeClientProtocol",
        "TriremeConfiguration", "TriremeRegisters", "TriremeRequests", "TriremeStateMachine", "TriremeTyped",
        "TriremeWire", tls, deque),
    module(
        "TriremeServer", "CTrireme", "CTriremeSockets", "Trireme", "TriremeAwaits", "TriremeClientProtocol",
        "TriremeCore",
        "TriremeExecution",
        "TriremeRuntime", access, deque),
    .target(name: "CTriremeSockets"))

/// A host with replicas of several shards.
let sharding = layer(
    "Sources/Sharding",
    module(
        "TriremeShards", "CTrireme", "CTriremeSockets", "Trireme", "TriremeAwaits", "TriremeClient",
        "TriremeClientProtocol",
        "TriremeControl", "TriremeCore", "TriremeExecution", "TriremePlacement", "TriremeRuntime", "TriremeServer",
        "TriremeStorage",
        "TriremeText", "TriremeWire",
        encryption, logging))

/// Members that need not trust each other. Its replica needs the trait Encryption.
let byzantine = layer(
    "Sources/Byzantine",
    module("TriremeByzantineCore"),
    module(
        "TriremeByzantine", "CTrireme", "Trireme", "TriremeByzantineCore", "TriremeByzantineTraitCheck", "TriremeCore",
        "TriremeExecution",
        "TriremePlacement", "TriremeRuntime", "TriremeStorage", "TriremeTransport", encryption, logging),
    .target(name: "TriremeByzantineTraitCheck", path: "TraitCheck"))

/// Keys, TLS and users. Only the trait Encryption builds them.
let security = layer(
    "Sources/Security",
    module("TriremeEncryption", "CTriremeCrypto", "TriremeConfiguration", "TriremeCore", "TriremeTransport"),
    module("TriremeTLS", "CTriremeCrypto", "TriremeConfiguration", nioSSL),
    module("TriremeAccess", "TriremeConfiguration", "TriremeEncryption", "TriremeTLS", nioSSL),
    .target(name: "CTriremeCrypto", dependencies: [nioSSL]))

/// The live page and the metrics.
let monitor = layer(
    "Sources/Monitor",
    module(
        "TriremeAdmin", "CTrireme", "Trireme", "TriremeAdminTraitCheck", "TriremeControl", "TriremeCore",
        "TriremeReports",
        "TriremeRuntime", "TriremeText", access, nioSSL, nio("NIOCore"), nio("NIOHTTP1"), nio("NIOPosix"),
        nio("NIOTLS"),
        resources: ["page.html", "page.css", "page.js", "common.js", "host.html", "host.js"].map {
            .embedInCode("Page/" + $0)
        }),
    module("TriremeMetrics", "Trireme", "TriremeMetricsTraitCheck", metrics),
    .target(name: "TriremeAdminTraitCheck", path: "TraitChecks/Admin"),
    .target(name: "TriremeMetricsTraitCheck", path: "TraitChecks/Metrics"))

/// The daemon's state machine, and its front end for Redis clients.
let keyValue = layer(
    "Sources/KeyValue",
    module("TriremeKeyValue", "CTrireme", "Trireme", "TriremeClient"),
    module(
        "TriremeRESP", "CTrireme", "Trireme", "TriremeAccess", "TriremeClient", "TriremeCore", "TriremeEncryption",
        "TriremeKeyValue", "TriremeRuntime",
        logging, nioSSL, nio("NIOCore"), nio("NIOPosix"), nio("NIOTLS")))

/// libtrireme.so, libtrireme-testing.so and their headers.
let bindings = layer(
    "Sources/Bindings",
    module(
        "TriremeCAPI", "CCallbackGate", "COlderGlibc", "CTrireme", "CTriremeAPI", "Trireme", "TriremeClient",
        "TriremeClientProtocol", "TriremeCore", "TriremeExecution",
        "TriremeRuntime", "TriremeServer", "TriremeShards", "TriremeStorage", admin, logging, deque),
    module("TriremeCTesting", "CTriremeAPI", "Trireme", "TriremeCAPI", "TriremeCore", "TriremeTesting"),
    .target(name: "CTriremeAPI"),
    .target(name: "CCallbackGate"),
    .target(name: "COlderGlibc"))

/// The simulator, and the kit that runs a service in it.
let testKit = layer(
    "Sources/TestKit",
    module(
        "TriremeTesting", "Trireme", "TriremeCore", "TriremeExecution", "TriremeRuntime", "TriremeSimulator",
        "TriremeStorage"),
    module(
        "TriremeSimulator", "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeExecution", "TriremeRegisters",
        "TriremeRequests", "TriremeRuntime", "TriremeStateMachine", "TriremeStorage", "TriremeTransport",
        "TriremeTyped", "TriremeWire",
        encryption, heap),
    module("TriremeByzantineSimulator", "TriremeByzantineCore", "TriremeCore"))

/// A service's own program, and the command trireme with its benchmarks.
let programs = layer(
    "Sources/Programs",
    executable(
        "TriremeCLI", "CAllocations", "COlderGlibc", "CTrireme", "Trireme", "TriremeBench", "TriremeBenchCommand",
        "TriremeBenchSuite",
        "TriremeCLISupport", "TriremeCommands", "TriremePlacement", "TriremeReports", "TriremeRuntime", "TriremeShards",
        "TriremeStore", "TriremeTerminal", "TriremeTuning", arguments),
    module(
        "TriremeProgram", "TriremeAccess", "TriremeCLISupport", "TriremeCommands", "TriremeExecution", "TriremeShards",
        "TriremeTerminal", arguments, logging),
    .target(name: "TriremeProgramTraitCheck", path: "TraitCheck"),
    module(
        "TriremeStore", "Trireme", "TriremeAccess", "TriremeAdmin", "TriremeCommands", "TriremeCore",
        "TriremeExecution",
        "TriremeKeyValue", "TriremeRESP", "TriremeRuntime", "TriremeShards", arguments, logging),
    module(
        "TriremeCommands", "CTrireme", "Trireme", "TriremeAccess", "TriremeAdmin", "TriremeCLISupport", "TriremeClient",
        "TriremeClientProtocol",
        "TriremeControl", "TriremeCore", "TriremeEncryption", "TriremeExecution", "TriremeKeyValue", "TriremePlacement",
        "TriremeProgramTraitCheck", "TriremeReports",
        "TriremeRuntime",
        "TriremeServer", "TriremeShards", "TriremeStorage", "TriremeTerminal", "TriremeTuning", arguments, logging),
    module("TriremeCLISupport", "TriremeConfiguration", "TriremeRuntime", "TriremeTerminal", arguments),
    module("TriremeTerminal", "CTrireme", "TriremeConfiguration", "TriremeText"),
    module("TriremeTuning", "TriremeConfiguration"),
    executable("TriremeBenchCLI", "TriremeBenchCommand", "TriremeConfiguration", arguments),
    module(
        "TriremeBenchCommand", "CAllocations", "Trireme", "TriremeBench", "TriremeCLISupport", "TriremeTerminal",
        "TriremeTuning",
        arguments, inWholeBinary("TriremeBenchSuite")),
    module(
        "TriremeBench", "CTrireme", "Trireme", "TriremeCLISupport", "TriremeCore", "TriremeExecution",
        "TriremePlacement", "TriremeReports",
        "TriremeRuntime", "TriremeStorage", "TriremeTerminal", "TriremeTransport", "TriremeTuning", histogram, logging,
        encryption, inWholeBinary("TriremeClient"), inWholeBinary("TriremeServer")),
    module(
        "TriremeBenchSuite", "CTrireme", "CTriremeSockets", "Trireme", "TriremeBench", "TriremeCLISupport",
        "TriremeClient", "TriremeClientProtocol", "TriremeCore", "TriremeEncryption", "TriremeExecution",
        "TriremeKeyValue", "TriremePlacement", "TriremeReports", "TriremeRuntime", "TriremeShards",
        "TriremeStorage", "TriremeTerminal", logging),
    .target(name: "CAllocations"))

/// What checks and measures Trireme itself.
let tools = layer(
    "Tools",
    executable(
        "TriremeSimulatorCLI", "COlderGlibc", "CTrireme", "Trireme", "TriremeByzantineSimulator", "TriremeCLISupport",
        "TriremeCore",
        "TriremeExplorer",
        "TriremeRuntime", "TriremeSimulator", "TriremeTerminal", "TriremeTesting", arguments),
    module("TriremeExplorer", "TriremeCore", "TriremeRuntime", "TriremeSimulator"),
    module(
        "TriremeHotPaths", "CTrireme", "Trireme", "TriremeBench", "TriremeCore", "TriremeExecution", "TriremeRuntime",
        "TriremeStorage", "TriremeTransport"),
    module("TriremeCAPIBench", "Trireme", "TriremeCAPI", "TriremeExecution"))

/// Examples that the tests or the benchmarks run. They are built with the rest, which is quicker than as packages of their own.
let examples = layer(
    "Examples", executable("site", "TriremeProgram", path: "Sites/Sources/site"),
    executable(
        "ledger-bench", "Trireme", "TriremeClient", "TriremeServer", logging, path: "Transfers/Sources/ledger-bench"),
    executable("ledger", "TriremeProgram", path: "Ledger/Sources/ledger"),
    executable("leader", "TriremeProgram", path: "Leader/Sources/leader"),
    executable("consortium", "TriremeByzantine", path: "Consortium/Sources/consortium"))

let benchmarks = layer(
    "Benchmarks", executable("site-load", "TriremeShards", path: "network/SiteLoad"),
    executable(
        "byzantine-load", "TriremeByzantine", "TriremeByzantineCore", "TriremeByzantineSimulator", "TriremeEncryption",
        logging,
        path: "byzantine/ByzantineLoad"))

let tests = layer(
    "Tests",
    module("FoundationStandIn"),
    module("TestSupport"),
    module("DiskTables", "TriremeStateMachine", "TriremeStorage"),
    module("ScriptedStorage", "TriremeCore", "TriremeStorage"),
    executable("acknowledged-writes", "TriremeSimulator", path: "EndToEnd/AcknowledgedWrites"),
    executable("jobs", "TriremeProgram", path: "EndToEnd/Jobs"),
    executable("typed-service", "TriremeAdmin", "TriremeServer", "TriremeShards", path: "EndToEnd/TypedService"),
    // The part of the core's tests that computes.
    .target(
        name: "CoreCluster", dependencies: ["TriremeCore"],
        swiftSettings: settings + [.unsafeFlags(["-enable-testing"])]),
    .testTarget(
        name: "TriremeCoreTests", dependencies: ["CoreCluster", "TriremeCore"], exclude: ["README.md"],
        resources: [.copy("Transcripts")], swiftSettings: unoptimized),
    suite(
        "TriremeWireTests", "CAllocations", "FoundationStandIn", "TriremeSchema", "TriremeStateMachine", "TriremeWire"),
    suite("TriremeShardsTests", "TriremeClientProtocol", "TriremeShards"),
    suite(
        "TriremeByzantineTests", "TestSupport", "TriremeByzantine", "TriremeByzantineCore", "TriremeByzantineSimulator",
        "TriremeCore", "TriremeEncryption", "TriremeStorage",
        logging),
    suite("TriremeClientTests", "TriremeClient", "TriremeClientProtocol"),
    suite("TriremeStorageTests", "CTrireme", "ScriptedStorage", "TriremeCore", "TriremeStorage"),
    suite("TriremeTransportTests", "CAllocations", "CTrireme", "TriremeCore", "TriremeTransport", encryption),
    suite(
        "TriremeEncryptionTests", "CAllocations", "CTrireme", "Trireme", "TriremeBench", "TriremeBenchSuite",
        "TriremeConfiguration",
        "TriremeCore", "TriremeEncryption", "TriremeStorage", "TriremeTransport"),
    suite(
        "TriremeRuntimeTests", "CTrireme", "ScriptedStorage", "TriremeCore", "TriremeRuntime", "TriremeStorage",
        "TriremeTransport"),
    suite(
        "TriremeTests", "CTrireme", "CTriremeAPI", "DiskTables", "TestSupport", "Trireme", "TriremeAccess",
        "TriremeAdmin", "TriremeAwaits",
        "TriremeCAPI",
        "TriremeClient",
        "TriremeClientProtocol", "TriremeCore", "TriremeExecution", "TriremeMetrics", "TriremeReports",
        "TriremeRuntime", "TriremeServer", "TriremeShards", "TriremeStorage", metrics),
    suite(
        "TriremeServiceTests", "CTrireme", "TestSupport", "Trireme", "TriremeByzantine", "TriremeByzantineCore",
        "TriremeByzantineSimulator", "TriremeAccess", "TriremeAdmin", "TriremeBench",
        "TriremeBenchSuite", "TriremeClient", "TriremeClientProtocol", "TriremeCore", "TriremeEncryption",
        "TriremeExecution", "TriremeKeyValue", "TriremeRESP", "TriremeRuntime", "TriremeStorage", "TriremeTransport",
        logging, nioSSL, nio("NIOCore"), nio("NIOEmbedded")),
    suite(
        "TriremeAdminTests", "TestSupport", "Trireme", "TriremeAccess", "TriremeAdmin", nio("NIOCore"), nio("NIOHTTP1"),
        nio("NIOPosix")),
    suite(
        "TriremeCLITests", "Trireme", "TriremeAdmin", "TriremeCLI", "TriremeCLISupport", "TriremeCommands",
        "TriremeCore", "TriremeKeyValue", "TriremeReports", "TriremeRuntime", "TriremeShards", "TriremeStorage",
        "TriremeTerminal", "TriremeTLS",
        "TriremeTuning"),
    suite(
        "TriremeBenchTests", "CAllocations", "Trireme", "TriremeBench", "TriremeBenchSuite", "TriremeCLISupport",
        "TriremeCore", "TriremeExecution",
        "TriremeRuntime", "TriremeStorage", "TriremeTerminal", histogram),
    .testTarget(
        name: "TriremeExplorerTests", dependencies: ["TriremeCore", "TriremeExplorer"], swiftSettings: settings),
    .testTarget(
        name: "TriremeSimulatorTests",
        dependencies: [
            "DiskTables", "TriremeCore", "TriremeRegisters", "TriremeReports", "TriremeSimulator", "TriremeStorage",
            "TriremeTransport",
        ],
        resources: [.copy("Corpus.txt")], swiftSettings: unoptimized),
    suite("TriremeSimulatorCLITests", "TriremeSimulatorCLI"),
    suite("TriremeTestingTests", "DiskTables", "Trireme", "TriremeSimulator", "TriremeTesting"),
    suite(
        "TriremeTuningTests", "TriremeConfiguration", "TriremeCore", "TriremePlacement", "TriremeRuntime",
        "TriremeTransport", "TriremeTuning"))

let package = Package(
    name: "trireme",
    products: [
        .library(name: "Trireme", targets: ["Trireme"]),
        .library(name: "TriremeClient", targets: ["TriremeClient"]),
        .library(name: "TriremeServer", targets: ["TriremeServer"]),
        .library(name: "TriremeShards", targets: ["TriremeShards"]),
        .library(name: "TriremeByzantine", targets: ["TriremeByzantine"]),
        .library(name: "TriremeMetrics", targets: ["TriremeMetrics"]),
        .library(name: "TriremeAdmin", targets: ["TriremeAdmin"]),
        .library(name: "TriremeProgram", targets: ["TriremeProgram"]),
        .library(name: "TriremeTesting", targets: ["TriremeTesting"]),
        .executable(name: "trireme", targets: ["TriremeCLI"]),
        .executable(name: "trireme-bench", targets: ["TriremeBenchCLI"]),
        .executable(name: "trireme-simulator", targets: ["TriremeSimulatorCLI"]),
        .library(name: "TriremeHotPaths", targets: ["TriremeHotPaths"]),
        // Tools/link-library makes libtrireme.so and libtrireme-testing.so of these products' objects.
        .library(name: "TriremeInterface", type: .static, targets: ["TriremeCAPI"]),
        .library(name: "TriremeTestingInterface", type: .static, targets: ["TriremeCTesting"]),
    ],
    traits: [
        .trait(name: "Metrics", description: "TriremeMetrics, which hands a replica's counters to swift-metrics."),
        .trait(name: "Admin", description: "TriremeAdmin, which serves a replica's live page and /metrics over HTTP."),
        .trait(
            name: "Encryption",
            description: "Encrypts the datagrams between members and backups, and gives clients TLS and users."),
        .trait(name: "Compression", description: "Compresses batches with the system's LZ4 (liblz4.so.1)."),
        .trait(
            name: "Program", description: "TriremeProgram, which makes a typed service a program like trireme serve.",
            enabledTraits: ["Admin", "Encryption"]),
        .trait(name: "Bench", description: "The command trireme-bench alone.", enabledTraits: ["Compression"]),
        .trait(
            name: "Programs", description: "The command trireme, the benchmarks, the simulator and all tests.",
            enabledTraits: ["Admin", "Bench", "Compression", "Encryption", "Metrics", "Program"]),
        .default(enabledTraits: ["Programs"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        // Any release may change the private headers that CTriremeCrypto includes. Widen the range after `make test` has passed with it.
        .package(url: "https://github.com/apple/swift-nio-ssl", "2.37.6"..."2.37.6"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    ],
    targets: Array(
        [
            core, base, engine, api, remote, sharding, byzantine, security, monitor, keyValue, bindings, testKit,
            programs, tools,
            examples, benchmarks,
            tests,
        ].joined())
)

// `make quick` and the engine's stages. SwiftPM links all test targets into one bundle, so the only way to build fewer is to declare fewer.
if let wanted = Context.environment["TRIREME_TEST_TARGETS"]?.split(whereSeparator: \.isWhitespace), !wanted.isEmpty {
    package.targets.removeAll { $0.isTest && !wanted.contains($0.name[...]) }
}

// Programs that were written against the releases. They see only what is public: `Tests/Compatibility/run swift`.
if Context.environment["TRIREME_RELEASED"] != nil {
    for name in ["Consortium", "Evolving", "Services", "Sites"] {
        let products = ["", "Byzantine", "Client", "Server", "Shards", "Testing"].map { "Trireme" + $0 }
        package.targets.append(
            .executableTarget(
                name: "Released" + name, dependencies: products.map { .target(name: $0) } + [logging],
                path: "Tests/Compatibility/Swift/Sources/" + name, packageAccess: false))
    }
}

// Everything in it is built with libFuzzer's counters: `make fuzz`.
if Context.environment["TRIREME_FUZZ"] != nil {
    package.targets.append(
        .executableTarget(
            name: "fuzz",
            dependencies: [
                "CTrireme", "Trireme", "TriremeAccess", "TriremeAdmin", "TriremeBench", "TriremeBenchSuite",
                "TriremeByzantine", "TriremeByzantineCore", "TriremeByzantineSimulator", "TriremeClient",
                "TriremeClientProtocol", "TriremeCore", "TriremeEncryption", "TriremeKeyValue", "TriremeRESP",
                "TriremeRuntime", "TriremeStorage", "TriremeTransport", logging, nioSSL, nio("NIOCore"),
                nio("NIOEmbedded"),
            ], path: "Tests/Fuzz", exclude: ["Inputs", "run"],
            swiftSettings: settings + [.unsafeFlags(["-parse-as-library"])]))
}

// `make race-test`. Swift 6.3 cannot compile the core for the thread sanitizer ("Invalid bitcast"): one thread runs that, without locks.
if Context.environment["TRIREME_RACES"] != nil {
    for target in package.targets
    where !["TriremeBasics", "TriremeCore", "CoreCluster"].contains(target.name) && target.type != .system {
        if target.name.hasPrefix("C") {
            target.cSettings = (target.cSettings ?? []) + [.unsafeFlags(["-fsanitize=thread"])]
        } else {
            target.swiftSettings = (target.swiftSettings ?? []) + [.unsafeFlags(["-sanitize=thread"])]
            target.linkerSettings = (target.linkerSettings ?? []) + [.unsafeFlags(["-sanitize=thread"])]
        }
    }
    let slowPaths = ["9_lockSlowyys6UInt32VF", "11_unlockSlowyyF"].map { "$s15Synchronization12_MutexHandleV" + $0 }
    let references = ["swift_release", "swift_release_n", "swift_isUniquelyReferenced_nonNull_native"]
    let wrapped = slowPaths + references + ["swift_continuation_await"]
    package.targets.append(
        .target(
            name: "CMutexRaces", path: "Tests/CMutexRaces",
            linkerSettings: [.unsafeFlags(wrapped.flatMap { ["-Xlinker", "--wrap=" + $0] })]))
    for target in package.targets where target.isTest { target.dependencies.append("CMutexRaces") }
}
