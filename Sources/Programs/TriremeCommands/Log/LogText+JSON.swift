// The same as objects. Names are those of the output's contract: further members may come, these stay.
import TriremeConfiguration
import TriremeCore
import TriremeStorage
import TriremeTerminal

extension LogText {
    static func json(_ generation: Generation) -> JSON {
        .members(["epoch": .integer(Int(generation.epoch)), "counter": .integer(Int(generation.counter))])
    }
    static func json(_ ballot: Ballot) -> JSON {
        .members([
            "epoch": .integer(Int(ballot.epoch)), "round": .integer(Int(ballot.round)),
            "owner": .integer(ballot.owner.index), "kind": .string(ballot.kind == .fast ? "fast" : "classic"),
            "announced": .array(ballot.announced.members.map { .integer($0) }),
        ])
    }
    static func json(_ cut: Cut) -> JSON {
        .members([
            "epoch": .integer(Int(cut.epoch)), "timestampMicroseconds": .unsigned(cut.timestamp),
            "positions": .array(
                (0..<Limits.members).filter { !cut[$0].isEmpty }.map {
                    .members([
                        "lane": .integer($0), "generation": json(cut[$0].generation),
                        "sequence": .unsigned(cut[$0].sequence), "digest": .string(cut[$0].digest.hex()),
                    ])
                }),
        ])
    }
    static func json(_ versions: Versions) -> JSON {
        .members([
            "level": .integer(Int(versions.level)), "stateMachineVersion": .integer(Int(versions.machine)),
            "compression": .bool(versions.compresses),
        ])
    }
    static func json(_ membership: Membership) -> JSON {
        .members([
            "epoch": .integer(Int(membership.epoch)),
            "roles": membership.shape.map { .string($0.description) } ?? .null,
            "seats": .array(
                (0..<Limits.members).filter { membership.seats[$0] != Seat() }.map {
                    .members([
                        "member": .integer($0), "since": json(membership.seats[$0].since),
                        "address": membership.seats[$0].addressText.map { .string($0) } ?? .null,
                    ])
                }),
        ])
    }
    static func json(_ entry: Entry) -> JSON {
        switch entry.kind {
        case .nothing: .null
        case .configuration: json(entry.versions)
        case .members: json(entry.membership(at: 0))
        case .cut: json(entry.cut)
        }
    }
    static func json(_ item: LogItem) -> JSON {
        switch item {
        case .promise(let ballot): .members(["item": "promise", "ballot": json(ballot)])
        case .vote(let slot, let ballot, let half, let entry):
            .members([
                "item": "vote", "slot": .unsigned(slot), "ballot": json(ballot),
                "half": .string(half == .fast ? "fast" : "classic"), "cut": json(entry),
            ])
        case .decided(let first, let last):
            .members(["item": "decided", "first": .unsigned(first), "last": .unsigned(last)])
        case .outstanding(let outstanding):
            .members([
                "item": "outstanding", "anyone": .bool(outstanding.mayBeAnyone),
                "named": .array(outstanding.named.members.filter { $0 < Limits.members }.map { .integer($0) }),
                "top": json(outstanding.top), "ended": json(outstanding.ended),
            ])
        case .versions(let versions):
            .members(["item": "versions", "inForce": json(versions)])
        case .closedStarts(let member, let generation):
            .members(["item": "closedStarts", "replica": .integer(member.index), "before": json(generation)])
        case .members(let members):
            .members(["item": "members", "slot": .unsigned(members.slot), "inForce": json(members)])
        case .closed(let slot, let ballot):
            .members(["item": "closed", "slot": .unsigned(slot), "ballot": json(ballot)])
        case .decidedEntry(let slot, let entry):
            .members(["item": "decidedEntry", "slot": .unsigned(slot), "cut": json(entry)])
        }
    }
    static func json(_ superblock: Superblock) -> JSON {
        .members([
            "update": .unsigned(superblock.sequence), "generation": json(superblock.generation),
            "logStart": .unsigned(superblock.logStart), "durableMark": .unsigned(superblock.durableMark),
            "isForgetful": .bool(superblock.isForgetful),
            "quorums": superblock.quorums.map {
                .members([
                    "members": .integer(Int($0.members)),
                    "least": .array([$0.phase1, $0.classic, $0.fast].map { .integer(Int($0)) }),
                    "tables": .string(checksum($0.tables)),
                ])
            } ?? .null,
            "snapshot": superblock.snapshot.map {
                .members([
                    "file": .integer($0.file), "slot": .unsigned($0.slot), "bytes": .unsigned($0.lengthBytes),
                    "checksum": .string(checksum($0.checksum)), "cut": json($0.cut),
                ])
            } ?? .null,
        ])
    }
    static func json(_ copy: SuperblockCopy) -> JSON {
        switch copy {
        case .readable(let superblock): json(superblock)
        case .empty: "empty"
        case .unreadable: "unreadable"
        }
    }
    /// Whose log, and where it lies.
    static func json(_ path: String, _ superblock: Superblock, isInUse: Bool) -> JSON {
        .members([
            "directory": .string(path), "clusterID": .string(superblock.identity.cluster),
            "replica": .integer(superblock.identity.replica.index), "group": .integer(Int(superblock.identity.group)),
            "segments": .integer(superblock.geometry.segments),
            "segmentBytes": .integer(superblock.geometry.segmentBytes), "isInUse": .bool(isInUse),
            "isOnDevice": .bool(superblock.devicePlaces != nil),
        ])
    }
    static func json(_ record: InspectedRecord) -> JSON {
        let header = record.header
        var members: [JSON.Member] = [
            .init(name: "offset", value: .unsigned(header.offset)),
            .init(name: "kind", value: .string(kind(header.kind))),
            .init(name: "writer", value: json(header.writer)),
            .init(name: "durableMark", value: .unsigned(header.durableMark)),
            .init(name: "payloadBytes", value: .integer(Int(header.content.payloadBytes))),
            .init(name: "paddingBytes", value: .integer(record.paddingBytes)),
            .init(name: "isWhole", value: .bool(record.isWhole)),
        ]
        if header.kind == .batch {
            members += [
                .init(name: "lane", value: .integer(header.content.lane.index)),
                .init(name: "generation", value: json(header.content.generation)),
                .init(name: "sequence", value: .unsigned(header.content.sequence)),
                .init(name: "commands", value: .integer(Int(header.content.count))),
                .init(name: "commandBytes", value: .integer(header.content.commandStride)),
                .init(name: "form", value: header.content.form.map { .string("\($0)") } ?? .null),
                .init(name: "digest", value: .string(header.content.digest.hex())),
            ]
            if let bytes = BatchCommands.uncompressedBytes(of: record) {
                members.append(.init(name: "uncompressedBytes", value: .integer(Int(bytes))))
            }
        } else if header.kind == .items {
            members.append(.init(name: "items", value: record.items.map { .array($0.map(json)) } ?? .null))
        }
        return .object(members)
    }
}
