// Checks of plain arguments. A size_t arrives as an Int, so a huge one is negative.
import Trireme

/// Most bytes that one call takes as a command, a reply, an event or a part of a snapshot.
var mostBytes: Int { 1 << 30 }

@inline(__always)
package func required<Pointer>(_ pointer: Pointer?, _ name: StaticString) throws(TriremeError) -> Pointer {
    guard let pointer else { throw isNull(name) }
    return pointer
}
@inline(never)
func isNull(_ name: StaticString) -> TriremeError { .argument("\(name) is NULL; it is required") }

@inline(__always)
func check(count: Int, of name: StaticString) throws(TriremeError) {
    guard count >= 0, count <= Int32.max else {
        throw .argument("the number of \(name) is \(UInt(bitPattern: count)); at most \(Int32.max) are possible")
    }
}

@inline(__always)
func areBytes(_ data: UnsafeRawPointer?, _ length: Int) -> Bool {
    UInt(bitPattern: length) <= UInt(mostBytes) && (data != nil || length == 0)
}
@inline(__always)
package func bytes(_ data: UnsafeRawPointer?, _ length: Int, of name: StaticString) throws(TriremeError)
    -> UnsafeRawBufferPointer
{
    guard areBytes(data, length) else { throw wrongBytes(data, length, of: name) }
    return UnsafeRawBufferPointer(start: data, count: length)
}
/// `count` pieces of one length. The count was checked.
func bytes(_ data: UnsafeRawPointer?, _ length: Int, times count: Int, of name: StaticString) throws(TriremeError)
    -> UnsafeRawBufferPointer
{
    guard count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
    return UnsafeRawBufferPointer(start: data, count: try bytes(data, length, of: name).count * count)
}
@inline(never)
private func wrongBytes(_ data: UnsafeRawPointer?, _ length: Int, of name: StaticString) -> TriremeError {
    let length = UInt(bitPattern: length)
    return data == nil
        ? .argument("the data of \(name) is NULL, and its length is \(length); NULL needs the length 0")
        : .argument("the length of \(name) is \(length); at most \(mostBytes) bytes are possible")
}

/// The case that a constant of trireme.h stands for.
package func choice<Case>(_ number: UInt32, _ name: StaticString, among cases: [Case]) throws(TriremeError) -> Case {
    guard number < cases.count else {
        throw .argument("\(name) is \(number); a constant of trireme.h from 0 to \(cases.count - 1) is needed")
    }
    return cases[Int(number)]
}

@inline(__always)
package func check(flags: UInt32, known: Int, of name: StaticString) throws(TriremeError) {
    guard Int(flags) & ~known == 0 else {
        throw .argument(
            "the flags of \(name) are \(flags), and this library knows only the bits of \(known): clear the others")
    }
}

package func text(_ string: UnsafePointer<CChar>?) -> String? { string.map { String(cString: $0) } }

/// Writes as many whole characters as fit, and a NUL. The target has at least one byte.
func store(_ text: String, in target: UnsafeMutableRawBufferPointer) {
    let bytes = Array(text.utf8)
    var count = min(bytes.count, target.count - 1)
    while count < bytes.count, count > 0, UTF8.isContinuation(bytes[count]) { count -= 1 }
    target.copyBytes(from: bytes[..<count])
    target[count] = 0
}

/// Writes all of a text and a NUL, or fails. It sets `length` in both cases.
func store(
    whole text: String, at target: UnsafeMutableRawPointer?, capacity: Int, length: UnsafeMutablePointer<Int>? = nil
) throws(TriremeError) {
    length?.pointee = text.utf8.count
    let needed = text.utf8.count + 1
    guard UInt(bitPattern: capacity) >= needed else {
        throw .argument("the capacity is \(capacity) bytes, and the text needs \(needed): pass a larger buffer")
    }
    store(text, in: UnsafeMutableRawBufferPointer(start: try required(target, "the buffer"), count: needed))
}

/// `nil` for no limit.
func duration(milliseconds: Int32) -> Duration? { milliseconds < 0 ? nil : .milliseconds(milliseconds) }

/// A later release may give the field a meaning, which this one must not ignore.
package func check(reserved: UInt32, of name: StaticString) throws(TriremeError) {
    guard reserved == 0 else { throw .argument("the field reserved of \(name) is \(reserved); it must be 0") }
}
