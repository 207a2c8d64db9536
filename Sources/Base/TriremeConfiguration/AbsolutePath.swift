// Paths that are used again later.
import Glibc

/// A path that means the same after the process has changed its working directory.
package func absolute(_ path: String) -> String {
    guard !path.isEmpty, !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
    defer { free(directory) }
    // The working directory may be removed later, so the path does not lead through it. Its name has no links, so this means the same.
    var (folders, rest) = (String(cString: directory).split(separator: "/"), path[...])
    while rest.hasPrefix("../") { (folders, rest) = (folders.dropLast(), rest.dropFirst(3)) }
    return "/" + (folders + [rest]).joined(separator: "/")
}
