// Sets of CPUs as the kernel writes them: "0-3,8".

package enum CPUList {
    package static func parse(_ text: String?) -> [Int] {
        (text ?? "").split(separator: ",").flatMap { span -> [Int] in
            let ends = span.split(separator: "-").compactMap { UInt16($0) }
            guard let first = ends.first, let last = ends.last, first <= last else { return [] }
            return Array(Int(first)...Int(last))
        }
    }

    package static func text(_ cpus: [Int]) -> String {
        var spans: [(first: Int, last: Int)] = []
        for cpu in Set(cpus).sorted() {
            if spans.last?.last == cpu - 1 { spans[spans.count - 1].last = cpu } else { spans.append((cpu, cpu)) }
        }
        return spans.map { $0 == $1 ? "\($0)" : "\($0)-\($1)" }.joined(separator: ",")
    }

    /// "CPU 3", "CPUs 0-3,8", or "any CPU" for none.
    package static func words(_ cpus: [Int]) -> String {
        cpus.isEmpty ? "any CPU" : (cpus.count == 1 ? "CPU " : "CPUs ") + text(cpus)
    }
}
