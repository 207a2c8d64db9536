// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "consortium",
    dependencies: [
        .package(name: "trireme", path: "../..", traits: ["Encryption"])
    ],
    targets: [
        .executableTarget(name: "consortium", dependencies: [.product(name: "TriremeByzantine", package: "trireme")])
    ]
)
