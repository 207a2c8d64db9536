// Which permission each command needs. A command or a subcommand that no rule names needs `administer`.
import TriremeAccess

extension RespSpec {
    /// ``permission(of:subcommand:)`` may lower it.
    var permission: Permission {
        switch action.verb {
        case .flush: .administer
        case .eval, .wait: .write
        // The commands of a transaction are checked as they are queued.
        case .multi, .exec, .discard, .watch, .unwatch: .read
        case .auth, .hello, .quit, .reset, .ping, .echo, .select, .readMode, .readOnly, .readWrite: .read
        case .command, .info, .time, .role, .cluster, .asking: .read
        default: flags.contains("admin") ? .administer : flaggedPermission
        }
    }

    private var flaggedPermission: Permission {
        flags.contains("write") ? .write : flags.contains("readonly") ? .read : .administer
    }

    /// For the subcommands that touch nothing of other clients.
    static func permission(of verb: RespVerb, subcommand: UInt64) -> Permission? {
        switch (verb, subcommand) {
        case (.client, RespOption.id), (.client, RespOption.info), (.client, RespOption.getname),
            (.client, RespOption.setname), (.client, RespOption.setinfo), (.client, RespOption.noevict),
            (.client, RespOption.notouch), (.acl, RespOption.whoami):
            .read
        case (.script, RespOption.load), (.script, RespOption.exists): .write
        default: nil
        }
    }
}
