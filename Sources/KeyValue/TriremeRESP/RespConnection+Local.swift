// What the front end answers itself: nothing here touches the replicated state.
import CTrireme
import Glibc
import TriremeKeyValue

extension RespConnection {
    func text(_ index: Int) -> String { String(decoding: argument(index), as: UTF8.self) }

    func answer(_ verb: RespVerb) {
        switch verb {
        case .multi: beginTransaction()
        case .discard: discardTransaction()
        case .unwatch:
            if !isGathering { transaction.forget() }
            reply("+OK\r\n" as StaticString)
        case .script: script()
        case .ping: ping()
        case .echo: reply { $0.bulk(argument(1)) }
        case .select: select()
        case .command: command()
        case .config: config()
        case .info: reply { $0.plain(loop.information(sections: (1..<argumentCount).map { text($0) })) }
        case .client: client()
        case .hello: hello()
        case .auth: authenticate()
        case .acl: accessControlList()
        case .reset: reset()
        case .readMode: setReadMode(text(1).lowercased())
        case .readWrite: setReadMode("linearizable")
        // Every node calls itself a master, and cluster libraries send READONLY to masters, too. Redis ignores it there.
        case .readOnly, .asking: reply("+OK\r\n" as StaticString)
        case .time: time()
        case .role:
            reply {
                $0.array(3)
                $0.bulk("master")
                $0.integer(0)
                $0.array(0)
            }
        case .quit: replyAndEnd("+OK\r\n")
        default: preconditionFailure("a command of the log was to be answered by the front end")
        }
    }

    /// A reply in the client's version of the protocol.
    func reply(_ fill: (inout RespReply) -> Void) {
        var reply = RespReply(isResp3: isResp3)
        fill(&reply)
        self.reply(reply.bytes)
    }

    func reply(_ text: String) { reply(Array(text.utf8)) }

    /// The last reply: the connection ends behind it, and takes nothing more.
    func replyAndEnd(_ text: StaticString) {
        reply(text)
        ending.stopTakingCommands()
    }

    private func ping() {
        switch argumentCount {
        case 1: reply("+PONG\r\n" as StaticString)
        case 2: reply { $0.bulk(argument(1)) }
        default: reply(RespError.wrongArity("ping"))
        }
    }

    private func select() {
        guard let index = parseInteger(argument(1)) else { return reply(RespError.notAnInteger) }
        if index == 0 { reply("+OK\r\n" as StaticString) } else { reply(RespError.databaseIndex) }
    }

    private func setReadMode(_ mode: String) {
        guard mode == "local" || mode == "linearizable" else { return reply(RespError.readMode) }
        route.isLocal = mode == "local"
        reply("+OK\r\n" as StaticString)
    }

    private func time() {
        let now = loop.configuration.agreedTime() ?? trm_realtime_nanoseconds() / 1_000
        reply {
            $0.array(2)
            $0.bulk("\(now / 1_000_000)")
            $0.bulk("\(now % 1_000_000)")
        }
    }

    private func config() {
        guard word(1) == RespOption.get else {
            guard text(1).lowercased() != "set" else { return reply(RespError.fixedSettings) }
            return refuseSubcommand(RespError.unknownSubcommand("CONFIG", argument(1)))
        }
        guard argumentCount >= 3 else { return refuseSubcommand(Array(RespError.wrongArity("config|get").utf8)) }
        let found = loop.configuration.settings.filter { name, _ in
            (2..<argumentCount).contains { fnmatch(text($0).lowercased(), name, 0) == 0 }
        }
        reply {
            $0.map(found.count)
            for (name, value) in found {
                $0.bulk(name)
                $0.bulk(value)
            }
        }
    }

    // MARK: The beginning of a connection

    private func hello() {
        var version = isResp3 ? 3 : 2
        if argumentCount > 1 {
            guard let wanted = parseInteger(argument(1)) else { return reply(RespError.protocolNotAnInteger) }
            guard wanted == 2 || wanted == 3 else { return reply(RespError.protocolVersion) }
            version = Int(wanted)
        }
        var next = 2
        var newName: [UInt8]?
        var credentials: (name: [UInt8], secret: [UInt8])?
        while next < argumentCount {
            if word(next) == RespOption.setname, next + 1 < argumentCount {
                guard Self.isName(argument(next + 1)) else { return reply(RespError.invalidClientName) }
                newName = Array(argument(next + 1))
                next += 2
            } else if word(next) == RespOption.auth, next + 2 < argumentCount {
                credentials = (Array(argument(next + 1)), Array(argument(next + 2)))
                next += 3
            } else {
                guard !needsUsers else { return reply(RespError.helloSyntax) }
                return reply(
                    "-ERR Syntax error in HELLO option '\(text(next).filter { $0 != "\r" && $0 != "\n" && $0 != "\r\n" })'\r\n"
                )
            }
        }
        if let credentials {
            logIn(name: credentials.name, secret: credentials.secret) { self.greet(version: version, newName: newName) }
        } else if login.isLoggedOut {
            reply(RespError.helloNotAuthenticated)
        } else {
            greet(version: version, newName: newName)
        }
    }

    private func greet(version: Int, newName: [UInt8]?) {
        if let newName { name = newName }
        isResp3 = version == 3
        reply {
            $0.map(7)
            $0.bulk("server")
            $0.bulk("trireme")
            $0.bulk("version")
            $0.bulk(RespServer.redisVersion)
            $0.bulk("proto")
            $0.integer(version)
            $0.bulk("id")
            $0.integer(Int(id))
            $0.bulk("mode")
            $0.bulk(loop.mode)
            $0.bulk("role")
            $0.bulk("master")
            $0.bulk("modules")
            $0.array(0)
        }
    }

    private func reset() {
        forgetTransaction()
        isResp3 = false
        route.isLocal = false
        name = []
        logOut()
        reply("+RESET\r\n" as StaticString)
    }

    static func isName(_ name: UnsafeRawBufferPointer) -> Bool { name.allSatisfy { $0 > 32 && $0 < 127 } }
}
