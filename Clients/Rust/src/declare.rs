//! The macros of `sys`. Under test, each also writes its declarations as assertions in C.

macro_rules! opaque {
    ($($name:ident),*) => {$(
        #[repr(C)]
        pub struct $name([u8; 0]);
        #[cfg(test)]
        impl crate::header::CType for $name {
            fn c() -> String { stringify!($name).into() }
        }
    )*};
}

macro_rules! constants {
    ($($name:ident: $type:ty = $value:expr;)*) => {
        $(pub const $name: $type = $value;)*
        #[cfg(test)]
        pub(crate) fn constant_facts() -> Vec<String> {
            vec![$(format!("{} == ({}){}ULL", stringify!($name), <$type as crate::header::CType>::c(), $name)),*]
        }
    };
}

macro_rules! structs {
    ($($name:ident { $($field:ident: $type:ty),* $(,)? })*) => {
        $(
            #[repr(C)]
            #[derive(Clone, Copy, Debug)]
            pub struct $name { $(pub $field: $type),* }
            impl Default for $name {
                /// All zeros.
                fn default() -> Self {
                    // SAFETY: the fields are numbers, raw pointers and optional functions.
                    unsafe { std::mem::zeroed() }
                }
            }
            #[cfg(test)]
            impl crate::header::CType for $name {
                fn c() -> String { stringify!($name).into() }
            }
        )*
        #[cfg(test)]
        pub(crate) fn struct_facts() -> Vec<String> {
            let mut facts = Vec::new();
            $(
                let (name, value) = (stringify!($name), $name::default());
                facts.push(format!("sizeof({name}) == {}", std::mem::size_of::<$name>()));
                $(
                    let offset = std::ptr::addr_of!(value.$field) as usize - std::ptr::addr_of!(value) as usize;
                    facts.push(format!("offsetof({name}, {}) == {offset}", stringify!($field)));
                    facts.push(crate::header::has_type::<$type>(&format!("(({name} *)0)->{}", stringify!($field))));
                )*
            )*
            facts
        }
    };
}

macro_rules! functions {
    ($($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        extern "C" { $(pub fn $name($($argument: $type),*) $(-> $result)?;)* }
        #[cfg(test)]
        pub(crate) fn function_facts() -> Vec<String> {
            vec![$(
                crate::header::has_type::<Option<unsafe extern "C" fn($($type),*) $(-> $result)?>>(concat!("&", stringify!($name)))
            ),*]
        }
    };
}
