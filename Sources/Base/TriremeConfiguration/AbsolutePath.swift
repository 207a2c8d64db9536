// Paths that are used again later.
import Glibc

/// A path that means the same after the process has changed its working directory.
package func absolute(_ path: String) -> String {
    guard !path.isEmpty, !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
    defer { free(directory) }
    // Somebody may remove the working directory later, so this resolves each leading "../" now. That is safe, since getcwd returns no links.
    var (folders, rest) = (String(cString: directory).split(separator: "/"), path[...])
    while rest.hasPrefix("../") { (folders, rest) = (folders.dropLast(), rest.dropFirst(3)) }
    return "/" + (folders + [rest]).joined(separator: "/")
}
