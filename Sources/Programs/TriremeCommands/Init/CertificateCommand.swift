// `trireme certificate`: signs new certificates with the authority that `trireme init` has made.
import ArgumentParser
import Glibc
import TriremeAccess
import TriremeCLISupport
import TriremeConfiguration
import TriremeTerminal

struct CertificateCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "certificate", abstract: "Make certificates for new hosts, or renew those of a cluster's hosts.",
        discussion: """
            Makes a folder, and in it one folder for each host, with a new member.pem and member.key. Copy those two files to \
            the host's /etc/trireme. A running replica reads them on SIGHUP. The command changes no file that exists.
            """)

    @Argument(help: ArgumentHelp("Each host's IP address or host name. \(CertifiedHost.help)", valueName: "address"))
    var addresses: [String]
    @Option(help: ArgumentHelp("The folder that trireme init wrote, with ca.pem and ca.key.", valueName: "dir"))
    var from: String = InitCommand.defaultFolder
    @Option(help: ArgumentHelp("The folder to make.", valueName: "dir"))
    var output: String = "trireme-certificates"

    func validate() throws { _ = try addresses.map(CertifiedHost.init) }

    func run() throws {
        do {
            let (certificate, key) = (CertifiedHost.authorityName, CertifiedHost.authorityKeyName)
            guard access("\(from)/\(key)", F_OK) == 0 || errno == EACCES else {
                throw CLIError("there is no \(from)/\(key): give --from the folder that trireme init wrote")
            }
            let authority = try CertificateAuthority(
                certificate: "\(from)/\(certificate)", privateKey: "\(from)/\(key)", now: time(nil))
            let hosts = CertifiedHost.merged(try addresses.map(CertifiedHost.init))
            try NewFolder.write(at: output) { top in
                for host in hosts { _ = try host.addFolder(to: top, signedBy: authority) }
            }
            Terminal.say(
                """
                Wrote \(output.printable), with one folder for each host. The certificates expire on \(TLSFiles.date(authority.end)).
                Copy each folder to its host, and run its line there, as root:

                """)
            for host in hosts {
                Terminal.say("    \(host.installCommand) && systemctl reload 'trireme@*'")
            }
        } catch {
            throw fail("certificate", error)
        }
    }
}
