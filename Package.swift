// swift-tools-version: 6.2
import PackageDescription

let settings: [SwiftSetting] = [
    .enableExperimentalFeature("Lifetimes"), .enableExperimentalFeature("AddressableParameters"),
]

/// For tests that compute little themselves: they compile in a third of the time.
let unoptimized = settings + [.unsafeFlags(["-Onone"])]

/// A product that the library does without. A service that embeds Trireme with `traits: []` fetches swift-log alone.
func program(_ name: String, _ package: String) -> Target.Dependency {
    .product(name: name, package: package, condition: .when(traits: ["Programs"]))
}

/// The library code that links a cryptographic library. Without the trait, nothing of it is fetched or built.
let encryption = Target.Dependency.target(name: "TriremeEncryption", condition: .when(traits: ["Encryption"]))
let tls = Target.Dependency.target(name: "TriremeTLS", condition: .when(traits: ["Encryption"]))
let nioSSL = Target.Dependency.product(
    name: "NIOSSL", package: "swift-nio-ssl", condition: .when(traits: ["Encryption"]))

let package = Package(
    name: "trireme",
    products: [
        .library(name: "Trireme", targets: ["Trireme"]),
        .library(name: "TriremeClient", targets: ["TriremeClient"]),
        .library(name: "TriremeServer", targets: ["TriremeServer"]),
        .library(name: "TriremeShards", targets: ["TriremeShards"]),
        .library(name: "TriremeMetrics", targets: ["TriremeMetrics"]),
        .library(name: "TriremeAdmin", targets: ["TriremeAdmin"]),
        .library(name: "TriremeTesting", targets: ["TriremeTesting"]),
        .executable(name: "trireme", targets: ["TriremeCLI"]),
        .executable(name: "trireme-simulator", targets: ["TriremeSimulatorCLI"]),
        .library(name: "TriremeHotPaths", targets: ["TriremeHotPaths"]),
        // Tools/link-library makes libtrireme.so of this product's objects.
        .library(name: "TriremeInterface", type: .static, targets: ["TriremeInterface"]),
    ],
    traits: [
        .trait(name: "Metrics", description: "TriremeMetrics, which hands a replica's counters to swift-metrics."),
        .trait(name: "Admin", description: "TriremeAdmin, which serves a replica's live page and /metrics over HTTP."),
        .trait(
            name: "Encryption",
            description: "Encrypts the datagrams between members and backups, and gives clients TLS and users."),
        .trait(name: "Compression", description: "Compresses batches with the system's LZ4 (liblz4.so.1)."),
        .trait(
            name: "Programs", description: "The command trireme, the benchmarks, the simulator and all tests.",
            enabledTraits: ["Admin", "Compression", "Encryption", "Metrics"]),
        .default(enabledTraits: ["Programs"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    ],
    targets: [
        // What ships.
        .target(name: "CTrireme"),
        .systemLibrary(name: "CLZ4"),
        .target(name: "TriremeCore", swiftSettings: settings),
        .target(name: "TriremeConfiguration", dependencies: ["TriremeCore"], swiftSettings: settings),
        .target(name: "TriremeStateMachine", swiftSettings: settings),
        .target(name: "TriremeWire", dependencies: ["TriremeStateMachine"], swiftSettings: settings),
        .target(
            name: "TriremeTyped", dependencies: ["TriremeConfiguration", "TriremeStateMachine", "TriremeWire"],
            swiftSettings: settings),
        .target(name: "TriremeStorage", dependencies: ["CTrireme", "TriremeCore"], swiftSettings: settings),
        .target(name: "TriremeTransport", dependencies: ["CTrireme", "TriremeCore"], swiftSettings: settings),
        .target(
            name: "CTriremeEncryption",
            dependencies: [nioSSL]
        ),
        .target(
            name: "TriremeEncryption",
            dependencies: ["CTriremeEncryption", "TriremeConfiguration", "TriremeTransport"],
            swiftSettings: settings),
        .target(name: "CTriremeTLS", dependencies: [nioSSL]),
        .target(
            name: "TriremeTLS", dependencies: ["CTriremeTLS", "TriremeConfiguration", nioSSL], swiftSettings: settings),
        .target(
            name: "TriremeRequests",
            dependencies: ["TriremeConfiguration", "TriremeStateMachine", "TriremeTyped", "TriremeWire"],
            swiftSettings: settings),
        .target(name: "CTriremeSockets"),
        .target(
            name: "TriremeProtocol", dependencies: ["CTriremeSockets", "TriremeConfiguration", "TriremeRequests", tls],
            swiftSettings: settings),
        .target(
            name: "TriremeClient",
            dependencies: [
                "CTriremeSockets", "TriremeConfiguration", "TriremeProtocol", "TriremeRequests", "TriremeStateMachine",
                "TriremeTyped", "TriremeWire", tls,
            ], swiftSettings: settings),
        .target(
            name: "TriremeServer",
            dependencies: [
                "CTriremeSockets", "Trireme", "TriremeProtocol", "TriremeRuntime",
                .target(name: "TriremeAccess", condition: .when(traits: ["Encryption"])),
            ], swiftSettings: settings),
        .target(
            name: "TriremeShards",
            dependencies: [
                "Trireme", "TriremeClient", "TriremeExecution", "TriremeServer", "TriremeWire",
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),
        .target(
            name: "TriremeAccess",
            dependencies: [
                "TriremeConfiguration", "TriremeEncryption", "TriremeTLS",
                nioSSL,
            ], swiftSettings: settings),
        .target(
            name: "TriremeRuntime",
            dependencies: [
                "CTrireme", "TriremeCore", "TriremeStateMachine", "TriremeStorage", "TriremeTransport",
                .target(name: "CLZ4", condition: .when(traits: ["Compression"])),
            ],
            swiftSettings: settings),
        .target(
            name: "TriremeExecution",
            dependencies: ["CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeRuntime", "TriremeStateMachine"],
            swiftSettings: settings),
        .target(
            name: "TriremeReports",
            dependencies: ["CTrireme", "TriremeCore", "TriremeRuntime", "TriremeStorage", "TriremeTransport"],
            swiftSettings: settings),
        .target(
            name: "Trireme",
            dependencies: [
                "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeExecution", "TriremeReports",
                "TriremeRequests", "TriremeRuntime", "TriremeStateMachine", "TriremeStorage", "TriremeTransport",
                "TriremeTyped", "TriremeWire", encryption,
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),
        .target(name: "TriremeAdminTraitCheck", path: "Sources/TraitChecks/Admin"),
        .target(name: "TriremeMetricsTraitCheck", path: "Sources/TraitChecks/Metrics"),
        .target(
            name: "TriremeMetrics",
            dependencies: [
                "Trireme", "TriremeMetricsTraitCheck",
                .product(name: "CoreMetrics", package: "swift-metrics", condition: .when(traits: ["Metrics"])),
            ], swiftSettings: settings),
        .target(
            name: "TriremeAdmin",
            dependencies: [
                "CTrireme", "Trireme", "TriremeAdminTraitCheck", "TriremeCore", "TriremeReports", "TriremeRuntime",
                "TriremeTerminal",
                .target(name: "TriremeAccess", condition: .when(traits: ["Encryption"])),
                nioSSL,
            ]
                + ["NIOCore", "NIOHTTP1", "NIOPosix"].map {
                    .product(name: $0, package: "swift-nio", condition: .when(traits: ["Admin"]))
                },
            resources: ["page.html", "page.css", "page.js", "common.js", "host.html", "host.js"].map {
                .embedInCode("Page/" + $0)
            },
            swiftSettings: settings),
        .target(
            name: "TriremeTesting",
            dependencies: [
                "Trireme", "TriremeCore", "TriremeExecution", "TriremeRuntime", "TriremeSimulator", "TriremeStorage",
            ], swiftSettings: settings),
        .target(
            name: "TriremeService",
            dependencies: [
                "CTrireme", "Trireme", "TriremeAccess", "TriremeClient", "TriremeRuntime",
                program("NIOCore", "swift-nio"),
                program("NIOPosix", "swift-nio"),
                program("NIOSSL", "swift-nio-ssl"),
                program("NIOTLS", "swift-nio"),
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),
        .target(name: "TriremeTerminal", dependencies: ["CTrireme", "TriremeConfiguration"], swiftSettings: settings),
        .target(
            name: "TriremeCLISupport",
            dependencies: [
                "TriremeConfiguration", "TriremeRuntime", "TriremeTerminal",
                program("ArgumentParser", "swift-argument-parser"),
            ], swiftSettings: settings),
        .target(
            name: "TriremeServerCommands",
            dependencies: [
                "CTrireme", "Trireme", "TriremeCLISupport", "TriremeCore", "TriremeExecution", "TriremeReports",
                "TriremeAccess", "TriremeAdmin", "TriremeEncryption", "TriremeRuntime",
                "TriremeServer", "TriremeService", "TriremeShards", "TriremeStorage", "TriremeTerminal",
                "TriremeTuning",
                program("ArgumentParser", "swift-argument-parser"),
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),
        .executableTarget(
            name: "TriremeCLI",
            dependencies: [
                "CAllocations", "CTrireme", "Trireme", "TriremeBench", "TriremeCLISupport", "TriremeReports",
                "TriremeRuntime", "TriremeServerCommands", "TriremeService", "TriremeTerminal", "TriremeTuning",
                program("ArgumentParser", "swift-argument-parser"),
            ], swiftSettings: settings),
        .target(name: "CTriremeInterface"),
        .target(
            name: "TriremeInterface",
            dependencies: [
                "CTriremeInterface", "Trireme", "TriremeClient", "TriremeExecution", "TriremeProtocol",
                "TriremeRuntime",
                "TriremeServer", "TriremeShards", "TriremeTerminal",
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),

        // Tools that test and measure it: `trireme bench`, `simulate`, `explore` and `tune` call them.
        .target(name: "CAllocations", path: "Tools/CAllocations"),
        .target(
            name: "TriremeBench",
            dependencies: [
                "CTrireme", "Trireme", "TriremeClient", "TriremeServer", "TriremeCLISupport", "TriremeCore",
                "TriremeEncryption", "TriremeExecution",
                "TriremeReports",
                "TriremeRuntime", "TriremeShards", "TriremeStorage", "TriremeTerminal", "TriremeTransport",
                "TriremeTuning",
                program("Histogram", "hdrhistogram-swift"),
                .product(name: "Logging", package: "swift-log"),
            ], path: "Tools/TriremeBench", swiftSettings: settings),
        .target(
            name: "TriremeExplorer", dependencies: ["TriremeCore"], path: "Tools/TriremeExplorer",
            swiftSettings: settings),
        .target(
            name: "TriremeHotPaths",
            dependencies: [
                "CTrireme", "Trireme", "TriremeBench", "TriremeCore", "TriremeExecution", "TriremeRuntime",
                "TriremeStorage",
                "TriremeTransport",
            ], path: "Tools/TriremeHotPaths", swiftSettings: settings),
        .target(
            name: "TriremeSimulator",
            dependencies: [
                "CTrireme", "TriremeConfiguration", "TriremeCore", "TriremeExecution", "TriremeRequests",
                "TriremeRuntime", "TriremeStateMachine", "TriremeStorage", "TriremeTransport", "TriremeTyped",
                "TriremeWire", encryption,
            ],
            path: "Tools/TriremeSimulator", swiftSettings: settings),
        .executableTarget(
            name: "TriremeSimulatorCLI",
            dependencies: [
                "CTrireme", "Trireme", "TriremeCLISupport", "TriremeCore", "TriremeExplorer", "TriremeRuntime",
                "TriremeSimulator", "TriremeTerminal",
                program("ArgumentParser", "swift-argument-parser"),
            ], path: "Tools/TriremeSimulatorCLI", swiftSettings: settings),
        .target(
            name: "TriremeInterfaceBench", dependencies: ["Trireme", "TriremeExecution", "TriremeInterface"],
            path: "Tools/TriremeInterfaceBench", swiftSettings: settings),
        .target(name: "TriremeTuning", path: "Tools/TriremeTuning", swiftSettings: settings),

        // Tests, and what only they use.
        .target(
            name: "ScriptedStorage", dependencies: ["TriremeCore", "TriremeStorage"], path: "Tests/ScriptedStorage",
            swiftSettings: settings),
        .executableTarget(
            name: "acknowledged-writes", dependencies: ["TriremeSimulator"], path: "Tests/EndToEnd/AcknowledgedWrites",
            swiftSettings: settings),
        .testTarget(
            name: "TriremeCoreTests", dependencies: ["TriremeCore"], exclude: ["README.md"],
            resources: [.copy("Transcripts")], swiftSettings: settings),
        .testTarget(
            name: "TriremeWireTests", dependencies: ["CAllocations", "TriremeStateMachine", "TriremeWire"],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeClientTests", dependencies: ["TriremeClient", "TriremeProtocol"], swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeStorageTests",
            dependencies: ["CTrireme", "ScriptedStorage", "TriremeCore", "TriremeStorage"],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeTransportTests",
            dependencies: ["CAllocations", "CTrireme", "TriremeCore", "TriremeEncryption", "TriremeTransport"],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeEncryptionTests",
            dependencies: [
                "CAllocations", "TriremeConfiguration", "TriremeCore", "TriremeEncryption", "TriremeTransport",
                "CTrireme", "Trireme", "TriremeBench", "TriremeStorage",
            ],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeRuntimeTests",
            dependencies: [
                "CTrireme", "ScriptedStorage", "TriremeCore", "TriremeRuntime", "TriremeStorage", "TriremeTransport",
            ],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeTests",
            dependencies: [
                "CTrireme", "Trireme", "TriremeAccess", "TriremeClient", "TriremeProtocol", "TriremeServer",
                "TriremeCore", "TriremeShards",
                "TriremeExecution", "TriremeMetrics", "TriremeReports",
                "TriremeAdmin", "TriremeRuntime",
                "TriremeStorage",
                .product(name: "CoreMetrics", package: "swift-metrics", condition: .when(traits: ["Metrics"])),
            ],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeServiceTests",
            dependencies: [
                "CTrireme", "Trireme", "TriremeCore", "TriremeExecution", "TriremeRuntime", "TriremeService",
                "TriremeBench", "TriremeEncryption", "TriremeStorage",
                "TriremeTransport", "TriremeAccess", "TriremeAdmin", "TriremeClient", "TriremeProtocol",
                program("NIOCore", "swift-nio"),
                program("NIOEmbedded", "swift-nio"),
                program("NIOSSL", "swift-nio-ssl"),
                .product(name: "Logging", package: "swift-log"),
            ], swiftSettings: settings),
        .testTarget(
            name: "TriremeAdminTests",
            dependencies: ["Trireme", "TriremeAccess", "TriremeAdmin"]
                + ["NIOCore", "NIOHTTP1", "NIOPosix"].map { program($0, "swift-nio") },
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeCLITests",
            dependencies: [
                "Trireme", "TriremeCLI", "TriremeCLISupport", "TriremeCore", "TriremeReports", "TriremeRuntime",
                "TriremeServerCommands", "TriremeService", "TriremeStorage", "TriremeTerminal", "TriremeTuning",
                "TriremeAdmin",
            ],
            swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeBenchTests",
            dependencies: [
                "CAllocations", "Trireme", "TriremeBench", "TriremeCLISupport", "TriremeExecution", "TriremeRuntime",
                "TriremeStorage",
                "TriremeTerminal",
                program("Histogram", "hdrhistogram-swift"),
            ], swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeExplorerTests", dependencies: ["TriremeCore", "TriremeExplorer"], swiftSettings: settings),
        .testTarget(
            name: "TriremeSimulatorTests",
            dependencies: ["TriremeCore", "TriremeReports", "TriremeSimulator", "TriremeStorage", "TriremeTransport"],
            resources: [.copy("Corpus.txt")], swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeSimulatorCLITests", dependencies: ["TriremeSimulatorCLI"], swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeTestingTests", dependencies: ["Trireme", "TriremeTesting"], swiftSettings: unoptimized),
        .testTarget(
            name: "TriremeTuningTests", dependencies: ["TriremeCore", "TriremeTransport", "TriremeTuning"],
            swiftSettings: unoptimized),
    ]
)

// `make quick`. SwiftPM links all test targets into one bundle, so the only way to build fewer is to declare fewer.
if let wanted = Context.environment["TRIREME_TEST_TARGETS"]?.split(whereSeparator: \.isWhitespace), !wanted.isEmpty {
    package.targets.removeAll { $0.isTest && !wanted.contains($0.name[...]) }
}

// Everything in it is built with libFuzzer's counters: `make fuzz`.
if Context.environment["TRIREME_FUZZ"] != nil {
    package.targets.append(
        .executableTarget(
            name: "fuzz",
            dependencies: [
                "CTrireme", "Trireme", "TriremeCore", "TriremeService", "TriremeStorage", "TriremeTransport",
                "TriremeAdmin", "TriremeBench", "TriremeClient", "TriremeEncryption", "TriremeProtocol",
                "TriremeRuntime",
                "TriremeAccess", program("NIOSSL", "swift-nio-ssl"),
                program("NIOCore", "swift-nio"),
                program("NIOEmbedded", "swift-nio"),
                .product(name: "Logging", package: "swift-log"),
            ], path: "Tests/Fuzz", exclude: ["Inputs", "run"],
            swiftSettings: settings + [.unsafeFlags(["-parse-as-library"])]))
}

// `make race-test`. Swift 6.3 cannot compile the core for the thread sanitizer ("Invalid bitcast"): one thread runs that, without locks.
if Context.environment["TRIREME_RACES"] != nil {
    for target in package.targets where target.name != "TriremeCore" {
        if ["CTrireme", "CAllocations"].contains(target.name) {
            target.cSettings = [.unsafeFlags(["-fsanitize=thread"])]
        } else {
            target.swiftSettings = (target.swiftSettings ?? []) + [.unsafeFlags(["-sanitize=thread"])]
            target.linkerSettings = (target.linkerSettings ?? []) + [.unsafeFlags(["-sanitize=thread"])]
        }
    }
}
