//! Links the installed library, with the flags that pkg-config gives.
use std::process::Command;

fn main() {
    println!("cargo:rerun-if-env-changed=PKG_CONFIG_PATH");
    let package = if cfg!(feature = "testing") { "trireme-testing" } else { "trireme" };
    let output = Command::new("pkg-config").args(["--libs", package]).output();
    let output = output.expect("pkg-config cannot be run: install it");
    assert!(
        output.status.success(),
        "pkg-config does not find {package}: install libtrireme-dev, or set PKG_CONFIG_PATH to the folder of {package}.pc"
    );
    for flag in String::from_utf8_lossy(&output.stdout).split_whitespace() {
        if let Some(folder) = flag.strip_prefix("-L") {
            println!("cargo:rustc-link-search=native={folder}");
        } else if let Some(library) = flag.strip_prefix("-l") {
            println!("cargo:rustc-link-lib={library}");
        } else {
            println!("cargo:rustc-link-arg={flag}");
        }
    }
}
