// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "second-process",
    dependencies: [
        .package(name: "trireme", path: "../../..", traits: [])
    ],
    targets: [
        .executableTarget(name: "second-process", dependencies: [.product(name: "TriremeTesting", package: "trireme")])
    ]
)
