// Whether a copy of a value stays as it is while the original changes.

extension Wire {
    /// False where a type with a representation stores a class, a closure or a pointer.
    package var isPureValue: Bool { PureValues.contains(Value.self) }
}

enum PureValues {
    static func contains(_ type: Any.Type) -> Bool {
        var (open, seen): ([(type: Any.Type, depth: Int)], Set<ObjectIdentifier>) = ([(type, 0)], [])
        while let (type, depth) = open.popLast() {
            guard seen.insert(ObjectIdentifier(type)).inserted else { continue }
            guard depth <= PlanBuilder.depthLimit, let parts = Self.storedTypes(of: type) else { return false }
            open += parts.map { ($0, depth + 1) }
        }
        return true
    }

    private static func storedTypes(of type: Any.Type) -> [Any.Type]? {
        if let shape = (type as? any StandardType.Type)?.shape ?? Shape.ofFoundation(type) {
            return shape.parts.map(\.type)
        }
        let runtime = RuntimeType(type)
        guard [.structure, .enumeration, .tuple].contains(runtime.kind),
            runtime.kind == .tuple || runtime.module != "__C",
            let members = runtime.members, !members.contains(where: \.isWeak)
        else { return nil }
        return members.map(\.type)
    }
}
