// Which users and TLS a directory's replica has required, and who said so. A start that merely leaves them out requires them again.
import FoundationEssentials
import Trireme
import TriremeTerminal

struct RequiredAccess: Sendable {
    private struct Setting: Codable, Equatable {
        let paths: [String]
        /// The cluster file that has named it; `nil` for an option.
        let source: String?
    }

    private let file: SmallFile
    private let stored: [String: Setting]
    private var settings: [String: Setting] = [:]
    /// For the log.
    private(set) var notices: [String] = []

    /// Adds to `configuration` what the directory has required.
    ///
    /// - Parameter written: as the cluster file at `source` has it, without the options.
    init(in directory: String, _ configuration: inout Configuration, written: Configuration, source: String) throws {
        file = SmallFile(path: directory + "/required-access")
        let bytes = try file.read()
        guard let found = try? JSONDecoder().decode([String: Setting].self, from: Data(bytes ?? Array("{}".utf8))),
            found.allSatisfy({ $1.paths.count >= ($0 == "tls" ? 2 : 1) })
        else {
            throw CLIError(
                "\(file.path) is damaged: check that this start names the right users and TLS, and delete the file")
        }
        stored = found
        let known = found.mapValues {
            Setting(paths: $0.paths.map(Self.resolved), source: $0.source.map(Self.resolved))
        }
        let (given, named, source) = (Self.paths(configuration), Self.paths(written), Self.resolved(source))
        let isKeptFile = source == Self.resolved(ServedMember.keptFile(in: directory))
        for (name, paths) in given {
            // The file from the day of joining brings no old users back.
            if isKeptFile, named[name] == paths, let last = known[name], last.source != source,
                last.paths != paths.map(Self.resolved)
            {
                continue
            }
            settings[name] = Setting(paths: paths, source: named[name] == paths ? source : nil)
        }
        for (name, setting) in found.sorted(by: { $0.key < $1.key }) where settings[name] == nil {
            guard known[name]?.source != source, !name.hasPrefix("tls.") || settings["tls"] != nil else {
                notices.append("\(name) is switched off, since \(source.printable) no longer has it")
                continue
            }
            settings[name] = setting
            notices.append(
                "\(name) stays \(setting.paths[0].printable), as \(setting.source?.printable ?? "an option") has set it before: to switch it off, "
                    + "delete \(file.path.printable) and restart")
            switch name {
            case "usersFile": configuration.usersFile = setting.paths[0]
            case "tls":
                configuration.tls = .init(
                    certificate: setting.paths[0], privateKey: setting.paths[1],
                    authority: given["tls.authority"]?[0])
                configuration.tls?.clientAuthority = given["tls.clientAuthority"]?[0]
            case "tls.authority": configuration.tls?.authority = setting.paths[0]
            case "tls.clientAuthority": configuration.tls?.clientAuthority = setting.paths[0]
            default:
                throw CLIError(
                    "\(file.path) requires \(name.printable), which this release does not know: start a later one")
            }
        }
    }

    /// Call it once the directory exists. Returns what went wrong.
    func store() -> String? {
        guard settings != stored, let bytes = try? Array(JSONEncoder().encode(settings)), !file.write(bytes) else {
            return nil
        }
        Task { [file] in repeat { try await Task.sleep(for: .seconds(1)) } while !file.write(bytes) }
        return
            "\(file.path) cannot be written, and the replica keeps trying: give the next start the same users and TLS"
    }

    private static func paths(_ configuration: Configuration) -> [String: [String]] {
        let (users, tls) = (configuration.withAbsolutePaths.usersFile, configuration.withAbsolutePaths.tls)
        let all: [String: [String?]] = [
            "usersFile": [users], "tls": [tls?.certificate, tls?.privateKey], "tls.authority": [tls?.authority],
            "tls.clientAuthority": [tls?.clientAuthority],
        ]
        return all.mapValues { $0.compactMap(\.self) }.filter { !$1.isEmpty }
    }

    /// Links stay: a deployment may point one at each new version of the file. 0.8.0 has stored paths with "..".
    private static func resolved(_ path: String) -> String {
        var parts: [Substring] = []
        for part in absolute(path).split(separator: "/") where part != "." {
            // Behind a link, ".." leads elsewhere.
            let folder = "/" + parts.joined(separator: "/")
            if part == "..", parts.last != "..",
                (try? FileManager.default.destinationOfSymbolicLink(atPath: folder)) == nil
            {
                _ = parts.popLast()
            } else {
                parts.append(part)
            }
        }
        return "/" + parts.joined(separator: "/")
    }
}
