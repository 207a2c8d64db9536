// What a type declares about its past (docs/coding/changes.md).

/// A struct or an enum that has gained a field, or has renamed or dropped a field or a case.
///
/// ```swift
/// enum Command: Evolving {
///     case book(account: Int, cents: Int, memo: String?)
///     static var edits: [TypeEdit] { [.added("book.memo")] }
/// }
/// ```
///
/// A new case needs no declaration.
public protocol Evolving {
    /// All edits since a cluster first used the type, in any order. They decide the bytes, so keep them for good.
    static var edits: [TypeEdit] { get }
}

/// One change to an ``Evolving`` type. It names a stored property, a case, or a label in a case, such as `book.memo`.
public struct TypeEdit: Sendable {
    enum Kind { case added, addedAsZero, renamed, retired }

    let kind: Kind
    let name: String
    var formerName: String = ""

    /// An optional field of a case is new. A value in which it is `nil` keeps its former bytes.
    public static func added(_ name: String) -> TypeEdit { TypeEdit(kind: .added, name: name) }

    /// A property of a struct is new, and all earlier values get `nil`, 0 or an empty collection there.
    ///
    /// Trireme cannot read the initial value in `var limit = 100`, so this says that zero is right. Outside the state, the property must be optional.
    public static func addedAsZero(_ name: String) -> TypeEdit { TypeEdit(kind: .addedAsZero, name: name) }

    /// A field or a case has another name in the source. Bytes, snapshots, digests and schemas keep the first one.
    public static func renamed(_ name: String, from firstName: String) -> TypeEdit {
        TypeEdit(kind: .renamed, name: name, formerName: firstName)
    }

    /// The cluster shall no longer accept a case, or a field has left the state.
    public static func retired(_ name: String) -> TypeEdit { TypeEdit(kind: .retired, name: name) }
}

/// A type's edits, checked against its members.
struct MemberEdits {
    private let edits: [TypeEdit]

    /// - Parameter path: names the type in an error.
    init(_ edits: [TypeEdit], of members: [RuntimeType.Member], isEnum: Bool, path: String) throws(WireError) {
        self.edits = edits
        for edit in edits {
            let (name, label) = Self.split(edit.name)
            let member = members.first { $0.name == name }
            // Declarations stay for good, also those of a case or a field that is gone.
            if member == nil, edits.contains(where: { $0.kind == .retired && $0.name == name }) { continue }
            func refusal(_ reason: String) -> WireError {
                WireError("\(path) cannot be encoded: its edits name \"\(edit.name)\", \(reason)")
            }
            if label != nil {
                guard isEnum, let member, RuntimeType(member.type).kind == .tuple else {
                    throw refusal("which is no label in one of its cases; declare a struct's fields in that struct")
                }
            } else if [.added, .addedAsZero].contains(edit.kind), isEnum {
                throw refusal("but a new case needs no declaration; remove it, or name a field as case.label")
            } else if edit.kind == .retired {
                guard isEnum || member == nil else { throw refusal("a field that it still has; remove one of the two") }
            } else if let member {
                guard edit.kind != .added || RuntimeType(member.type).kind == .optional else {
                    throw refusal(
                        "which is not optional; make it optional, or declare it as .addedAsZero in a type that only the state has"
                    )
                }
            } else {
                throw refusal("which it does not have; write the name as the source has it today")
            }
        }
        let names = members.map { storedName(of: $0.name) }
        if !isEnum, let twice = names.first(where: { name in names.count { $0 == name } > 1 }) {
            throw WireError("\(path) cannot be encoded: two of its fields are stored as \(twice); rename the newer one")
        }
    }

    private static func split(_ path: String) -> (name: String, label: String?) {
        guard let point = path.firstIndex(of: ".") else { return (path, nil) }
        return (String(path[..<point]), String(path[point...].dropFirst()))
    }

    func storedName(of name: String) -> String {
        edits.first { $0.kind == .renamed && $0.name == name }?.formerName ?? name
    }
    /// Whether it takes no bytes on the wire while it is `nil`.
    func isAdded(_ member: RuntimeType.Member) -> Bool {
        RuntimeType(member.type).kind == .optional
            && edits.contains { [.added, .addedAsZero].contains($0.kind) && $0.name == member.name }
    }
    var zeroFields: [String] { edits.filter { $0.kind == .addedAsZero }.map { storedName(of: $0.name) } }
    var retired: [String] {
        edits.filter { $0.kind == .retired && !$0.name.contains(".") }.map { storedName(of: $0.name) }.sorted()
    }
    /// The edits of a case's labels.
    func ofPayload(of name: String) -> [TypeEdit] {
        edits.compactMap { edit in
            guard case (name, let label?) = Self.split(edit.name) else { return nil }
            return TypeEdit(
                kind: edit.kind, name: label, formerName: Self.split(edit.formerName).label ?? edit.formerName)
        }
    }
}
