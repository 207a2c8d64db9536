//! Holds the declarations of `sys` against the installed header, with the C compiler.
use std::io::Write;
use std::os::raw::{c_char, c_void};
use std::process::{Command, Stdio};

/// A Rust type, spelled in C.
pub trait CType {
    fn c() -> String;
}

macro_rules! spell {
    ($($type:ty => $text:expr),*) => {$(impl CType for $type { fn c() -> String { $text.into() } })*};
}
spell!(() => "void", c_void => "void", c_char => "char", u16 => "uint16_t", i32 => "int32_t", u32 => "uint32_t");
spell!(u64 => "uint64_t", usize => "size_t");

impl<T: CType> CType for *const T {
    fn c() -> String {
        format!("{} const *", T::c())
    }
}
impl<T: CType> CType for *mut T {
    fn c() -> String {
        format!("{} *", T::c())
    }
}
impl<T: CType, const N: usize> CType for [T; N] {
    fn c() -> String {
        format!("{}[{N}]", T::c())
    }
}

macro_rules! spell_functions {
    () => {
        impl<R: CType> CType for Option<unsafe extern "C" fn() -> R> {
            fn c() -> String { format!("{} (*)(void)", R::c()) }
        }
    };
    ($first:ident $($rest:ident)*) => {
        impl<R: CType, $first: CType, $($rest: CType),*> CType for Option<unsafe extern "C" fn($first, $($rest),*) -> R> {
            fn c() -> String { format!("{} (*)({})", R::c(), [$first::c(), $($rest::c()),*].join(", ")) }
        }
        spell_functions!($($rest)*);
    };
}
spell_functions!(A B C D E F G H);

pub fn has_type<T: CType>(expression: &str) -> String {
    format!("__builtin_types_compatible_p(__typeof__({expression}), {})", T::c())
}

/// Whether the compiler accepts the source, and what it prints.
fn compile(option: &str, source: &str) -> (bool, String) {
    let script = format!("cc {option} -x c $(pkg-config --cflags trireme) - 2>&1");
    let mut compiler = Command::new("sh").args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    write!(compiler.stdin.take().unwrap(), "#include <trireme_testing.h>\n{source}").unwrap();
    let output = compiler.wait_with_output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into())
}

fn check(facts: &[String]) -> (bool, String) {
    compile("-fsyntax-only", &facts.iter().map(|fact| format!("_Static_assert({fact}, \"{fact}\");\n")).collect::<String>())
}

#[test]
fn each_declaration_matches_the_header() {
    use crate::{sys, testing_sys as kit};
    for facts in [
        sys::constant_facts(),
        sys::struct_facts(),
        sys::function_facts(),
        kit::constant_facts(),
        kit::struct_facts(),
        kit::function_facts(),
    ] {
        let (holds, complaints) = check(&facts);
        assert!(holds, "{complaints}");
    }
}

#[test]
fn a_wrong_declaration_is_noticed() {
    assert!(!check(&[has_type::<Option<unsafe extern "C" fn(u32) -> *const c_char>>("&trireme_code_name")]).0);
}

#[test]
fn nothing_of_the_header_is_missing() {
    let words = |text: &str| text.split(|c: char| !c.is_alphanumeric() && c != '_').map(String::from).collect::<Vec<_>>();
    let (declared, header) =
        (words(concat!(include_str!("sys.rs"), include_str!("testing_sys.rs"))), words(&compile("-E -P", "").1));
    let names: Vec<_> = header.iter().filter(|word| word.to_lowercase().starts_with("trireme_")).collect();
    assert!(names.len() > 100);
    assert_eq!(names.iter().find(|name| !declared.contains(name)), None);
}
