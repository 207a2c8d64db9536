// The release, for --version and the metrics.

/// CHANGELOG.md begins with it.
package enum TriremeVersion {
    package static let text = "0.10.0"
}
