// CLIENT: the connections of this replica.
import NIOCore
import TriremeKeyValue

extension RespConnection {
    static func words(_ address: SocketAddress?) -> String {
        address.map { "\($0.ipAddress ?? "?"):\($0.port ?? 0)" } ?? "?"
    }

    func client() {
        switch (word(1), argumentCount) {
        case (RespOption.id, 2): reply(":\(id)\r\n")
        case (RespOption.info, 2): reply { $0.plain(line + "\n") }
        case (RespOption.getname, 2): reply { if name.isEmpty { $0.null() } else { $0.bulk(name) } }
        case (RespOption.setname, 3):
            guard Self.isName(argument(2)) else { return reply(RespError.invalidClientName) }
            name = Array(argument(2))
            reply("+OK\r\n" as StaticString)
        case (RespOption.setinfo, 4): setInformation()
        case (RespOption.list, _): list()
        case (RespOption.kill, 3...): kill()
        // Nothing is evicted or counted here.
        case (RespOption.noevict, 3), (RespOption.notouch, 3): reply("+OK\r\n" as StaticString)
        case (RespOption.id, _), (RespOption.info, _), (RespOption.getname, _), (RespOption.setname, _),
            (RespOption.setinfo, _), (RespOption.kill, _), (RespOption.noevict, _), (RespOption.notouch, _):
            refuseSubcommand(Array(RespError.wrongArity("client|\(text(1).lowercased())").utf8))
        default: refuseSubcommand(RespError.unknownSubcommand("CLIENT", argument(1)))
        }
    }

    /// The connection as CLIENT LIST shows it.
    var line: String {
        let now = loop.eventLoop.now
        func seconds(_ since: NIODeadline) -> Int64 { (now - since).nanoseconds / 1_000_000_000 }
        let flags = (isInTransaction ? "x" : "") + (route.isLocal ? "r" : "")
        return "id=\(id) addr=\(address) laddr=\(localAddress) fd=-1 name=\(String(decoding: name, as: UTF8.self))"
            + " age=\(seconds(began)) idle=\(seconds(lastRead)) flags=\(flags.isEmpty ? "N" : flags) db=0 sub=0 psub=0 ssub=0"
            + " multi=\(isInTransaction ? transaction.queued : -1) qbuf=\(inputBytes) obl=\(output.readableBytes)"
            + " omem=\(unread.counted) user=\(login.userName) resp=\(isResp3 ? 3 : 2) lib-name=\(library.name)"
            + " lib-ver=\(library.version) outstanding=\(outstanding)"
    }

    private func setInformation() {
        guard Self.isName(argument(3)) else { return reply(RespError.invalidLibrary(text(2))) }
        switch text(2).lowercased() {
        case "lib-name": library.name = text(3)
        case "lib-ver": library.version = text(3)
        default: return reply(RespError.unsupportedOption(argument(2)))
        }
        reply("+OK\r\n" as StaticString)
    }

    private func list() {
        var wanted: Set<UInt64>?
        if argumentCount > 3, word(2) == RespOption.id {
            wanted = []
            for index in 3..<argumentCount {
                guard let id = parseInteger(argument(index)), id > 0 else { return reply(RespError.invalidClientID) }
                wanted!.insert(UInt64(id))
            }
        } else if argumentCount == 4, word(2) == RespOption.type {
            // All are ordinary clients.
            switch text(3).lowercased() {
            case "normal": break
            case "master", "replica", "slave", "pubsub": wanted = []
            default: return reply(RespError.unknownClientType(text(3)))
            }
        } else if argumentCount > 2 {
            return reply(RespError.syntax)
        }
        let lines = loop.openConnections.filter { wanted?.contains($0.id) ?? true }.map { $0.line + "\n" }.joined()
        reply { $0.plain(lines) }
    }

    /// `CLIENT KILL address`, and the form with filters.
    private func kill() {
        guard !isGathering else {
            return refuseSubcommand(Array(RespError.notInTransaction.utf8))
        }
        var isMeant: [(RespConnection) -> Bool] = []
        var sparesMe = true
        if argumentCount == 3 {
            let address = text(2)
            isMeant = [{ $0.address == address }]
            sparesMe = false
        } else {
            guard argumentCount % 2 == 0 else { return reply(RespError.syntax) }
            for index in stride(from: 2, to: argumentCount, by: 2) {
                let value = text(index + 1)
                switch word(index) {
                case RespOption.id:
                    guard let id = parseInteger(argument(index + 1)), id > 0 else {
                        return reply(RespError.invalidClientID)
                    }
                    isMeant.append { $0.id == UInt64(id) }
                case RespOption.addr: isMeant.append { $0.address == value }
                case RespOption.laddr: isMeant.append { $0.localAddress == value }
                case RespOption.user: isMeant.append { $0.login.userName == value }
                case RespOption.type: isMeant.append { _ in value.lowercased() == "normal" }
                case RespOption.skipme: sparesMe = word(index + 1) == RespOption.yes
                default: return reply(RespError.syntax)
                }
            }
        }
        let found = loop.openConnections.filter { connection in
            (!sparesMe || connection !== self) && isMeant.allSatisfy { $0(connection) }
        }
        if argumentCount == 3, found.isEmpty { return reply(RespError.noSuchClient) }
        if argumentCount == 3 { reply("+OK\r\n" as StaticString) } else { reply(":\(found.count)\r\n") }
        // This one hears that it is over.
        for connection in found { if connection === self { ending.stopTakingCommands() } else { connection.endNow() } }
    }
}
