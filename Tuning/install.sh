#!/usr/bin/env bash
# Puts Trireme's files where a host looks for them, and takes them away again. Called by `make install` and `make uninstall`.
#   Tuning/install.sh check            whether the folder can be written, before anything is built
#   Tuning/install.sh install BINARY   with the trireme-simulator and libtrireme.so beside it
#   Tuning/install.sh library LIBRARY  only the C library, with what C, C++ and Rust need to build with it
#   Tuning/install.sh uninstall        removes what install has put there, and nothing else
# Variables:
#   PREFIX    the folder on the host (/usr/local)
#   DESTDIR   a folder that stands for the host's "/", to copy from
set -euo pipefail
PREFIX=${PREFIX:-/usr/local}
DESTDIR=${DESTDIR:-}
TUNING=$(dirname "$0")
TO=$DESTDIR$PREFIX
# What is applied only when an operator says so lies here; systemd finds the unit and its user by itself.
SHARE=$TO/share/trireme
UNITS=(trireme@.service trireme-bench@.service)
LIBRARIES=(trireme trireme-testing)

say() { echo "install: $*"; }
die() {
    echo "install: $*" >&2
    exit 1
}
# Files of Tuning that go to share/trireme under the same names.
shared() { (cd "$TUNING" && find irq.md limits.d needrestart profiles prometheus sysctl.d systemd tmpfiles.d tuned -type f ! -name '*.service'); }
# What programs are built with, one line for each file: its place below PREFIX, and its source.
development() {
    local file root=$TUNING/..
    for file in "$root"/Sources/Bindings/CTriremeAPI/include/*.h "$root"/Clients/Cpp/*.hpp; do echo "include/${file##*/} $file"; done
    for file in "$root"/Clients/Cpp/trireme/*.hpp; do echo "include/trireme/${file##*/} $file"; done
    for file in "$root"/Clients/Cpp/*.cmake; do echo "lib/cmake/Trireme/${file##*/} $file"; done
    for file in "$root"/Clients/Rust/{Cargo.toml,build.rs,src/*.rs}; do echo "share/trireme/rust/${file#"$root"/Clients/Rust/} $file"; done
}

# The manual and the examples. They keep their paths, so the links between them work.
documents() {
    (cd "$TUNING/.." && find README.md CHANGELOG.md SECURITY.md Benchmarks/{Results.md,*.svg} docs Examples \
        \( -name '.*' -o -name build -o -name target -o -name data -o -name Cargo.lock -o -name Package.resolved \) -prune -o -type f -print)
}

check() {
    # The unit names the binary, and systemd reads blanks, quotes and % there in its own way.
    [[ $PREFIX =~ ^/[A-Za-z0-9/._+-]*$ ]] \
        || die "PREFIX is \"$PREFIX\"; a path from / on is needed, of letters, digits and . _ + - only, such as /opt/trireme"
    local part folder how="run \`sudo make uninstall\`"
    [ "$1" = uninstall ] || how="run \`make static\` and then \`sudo make install\`, or choose a PREFIX of your own"
    for part in bin include lib lib/cmake/Trireme lib/pkgconfig lib/systemd/system lib/sysusers.d share/doc/trireme share/trireme; do
        folder=$TO/$part
        until [ -e "$folder" ]; do folder=$(dirname "$folder"); done
        [ -d "$folder" ] || die "$folder is a file where a folder is needed: choose another PREFIX or DESTDIR"
        [ -w "$folder" ] || die "$folder cannot be written by $(id -un): $how"
    done
}

# The loader finds a library in /usr/local/lib only through its cache.
refresh_loader() { [ -n "$DESTDIR" ] || [[ ! ${PREFIX%/} =~ ^/usr(/local)?$ ]] || [ "$(id -u)" != 0 ] || ldconfig; }

install_library() {
    local version file source name
    version=$(sed -n 's/.*static let text = "\(.*\)"/\1/p' "$TUNING/../Sources/Base/TriremeConfiguration/TriremeVersion.swift")
    install -D -m 644 "$1" "$TO/lib/libtrireme.so.1"
    install -m 644 "$(dirname "$1")/libtrireme-testing.so" "$TO/lib/libtrireme-testing.so.1"
    while read -r file source; do install -D -m 644 "$source" "$TO/$file"; done < <(development)
    sed -i "s/@VERSION@/$version/" "$TO/lib/cmake/Trireme/TriremeConfigVersion.cmake"
    for name in "${LIBRARIES[@]}"; do
        ln -sfn "lib$name.so.1" "$TO/lib/lib$name.so"
        install -D -m 644 /dev/stdin "$TO/lib/pkgconfig/$name.pc" <<END
prefix=${PREFIX%/}
libdir=\${prefix}/lib
includedir=\${prefix}/include

Name: $name
Description: State machine replication
Version: $version
Libs: -L\${libdir} -l$name
Cflags: -I\${includedir}
END
    done
    refresh_loader
    say "the C library is in $TO/lib; docs/coding/c.md says how to use it"
}

install_files() {
    local file
    install -D -m 755 "$1" "$TO/bin/trireme"
    install -D -m 755 "$2" "$TO/bin/trireme-simulator"
    install -D -m 644 "$TUNING/sysusers.d/trireme.conf" "$TO/lib/sysusers.d/trireme.conf"
    for file in "${UNITS[@]}"; do
        install -D -m 644 "$TUNING/systemd/$file" "$TO/lib/systemd/system/$file"
        sed -i "s|^ExecStart=/usr/bin/trireme |ExecStart=${PREFIX%/}/bin/trireme |" "$TO/lib/systemd/system/$file"
    done
    while read -r file; do install -D -m 644 "$TUNING/$file" "$SHARE/$file"; done < <(shared)
    while read -r file; do install -D -m 644 "$TUNING/../$file" "$TO/share/doc/trireme/$file"; done < <(documents)
    say "trireme is in $TO/bin, settings for the host in $SHARE; docs/operating/install.md says how to go on"
    [ ! -d "$DESTDIR/etc/needrestart/conf.d" ] || say "needrestart would restart replicas: copy $SHARE/needrestart/trireme.conf to /etc/needrestart/conf.d"
    case ${PREFIX%/} in
        /usr | /usr/local) ;;
        ~ | ~/*) say "start replicas by hand: the unit trireme@.service cannot see home directories" ;;
        *) say "systemd does not look into $PREFIX: systemctl link $PREFIX/lib/systemd/system/trireme@.service tells it" ;;
    esac
}

uninstall_files() {
    local file
    rm -f "$TO/bin/trireme" "$TO/bin/trireme-simulator" "$TO/lib/sysusers.d/trireme.conf"
    for file in "${LIBRARIES[@]}"; do rm -f "$TO/lib/lib$file.so"{,.1} "$TO/lib/pkgconfig/$file.pc"; done
    while read -r file; do rm -f "$TO/share/doc/trireme/$file"; done < <(documents)
    while read -r file _; do rm -f "$TO/$file"; done < <(development)
    refresh_loader
    for file in "${UNITS[@]}"; do rm -f "$TO/lib/systemd/system/$file"; done
    while read -r file; do rm -f "$SHARE/$file"; done < <(shared)
    # A file that somebody has added stays, and so does its folder.
    for file in "$SHARE" "$TO"/{include/trireme,lib/cmake/Trireme,share/doc/trireme}; do [ ! -d "$file" ] || find "$file" -depth -type d -empty -delete; done
    say "Trireme's files are gone from $TO"
}

case ${1:-} in
    check) check install ;;
    install)
        [ -x "${2:-}" ] || die "the binary \"${2:-}\" is missing: make static builds it"
        simulator=$(dirname "$2")/trireme-simulator
        [ -x "$simulator" ] || die "the binary \"$simulator\" is missing: make static builds it"
        library=$(dirname "$2")/libtrireme.so
        [ -f "$library" ] || die "the library \"$library\" is missing: make static builds it"
        check install
        install_library "$library"
        install_files "$2" "$simulator"
        ;;
    library)
        [ -f "${2:-}" ] || die "the library \"${2:-}\" is missing: make install-library builds it"
        check install
        install_library "$2"
        ;;
    uninstall)
        check uninstall
        uninstall_files
        ;;
    *) die "\"${1:-}\" is no command; check, install, library or uninstall is needed" ;;
esac
