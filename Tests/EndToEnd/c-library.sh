#!/usr/bin/env bash
# The C library as a user gets it: installed under a prefix, and tested by Tests/CInterface, which is built outside the checkout.
#   c-library.sh [NAME]     NAME: one test of Tests/CInterface/main.c
set -euo pipefail
source "$(dirname "$0")/lib.sh"
PREFIX=$WORK/prefix
LIBRARY=$PREFIX/lib/libtrireme.so
make -C "$ROOT" --old-file=library install-library PREFIX="$PREFIX" DESTDIR= >"$WORK/install.log" 2>&1 || die "the C library cannot be installed"
rm "$WORK/install.log"
export PKG_CONFIG_PATH=$PREFIX/lib/pkgconfig

needed=$(ldd "$LIBRARY" | awk '{ print $1 }' | grep -vE '^(linux-vdso|/lib(64)?/ld-linux.*|lib(c|m|gcc_s|stdc\+\+))\.so' || true)
[ -z "$needed" ] || die "the C library needs libraries that docs/coding/c.md does not name: $needed"
grep -q 'SONAME.*\[libtrireme\.so\.1\]' <(readelf -d "$LIBRARY") || die "the C library's soname is not libtrireme.so.1"
declared_in() { sed -nE 's/^(int |void |uint64_t |const char \*)(trireme_[a-z_]+)\(.*/\2/p' "$@" | sort; }
exported_by() { nm -D --defined-only "$1" | awk '{ print $3 }' | sort; }
declared=$(comm -23 <(declared_in "$PREFIX"/include/trireme*.h) <(declared_in "$PREFIX/include/trireme_testing.h"))
diff <(echo "$declared") <(exported_by "$LIBRARY") || die "the C library exports other names than trireme.h declares"
diff <(declared_in "$PREFIX"/include/trireme*.h) <(exported_by "$PREFIX/lib/libtrireme-testing.so") \
    || die "the library for tests exports other names than the headers declare"
newest=$(objdump -T "$LIBRARY" | grep -oE 'GLIBC_[0-9.]+' | sort -V | tail -n1)
[ "$(printf '%s\n' "$newest" GLIBC_2.34 | sort -V | tail -n1)" = GLIBC_2.34 ] || [ "$(getconf GNU_LIBC_VERSION)" != "glibc 2.36" ] \
    || die "the C library needs $newest, which RHEL 9 lacks"
for name in $declared; do
    grep -qw "$name" "$ROOT"/Tests/CInterface/*.c || die "no test in Tests/CInterface calls $name"
done

read -ra flags <<<"$(pkg-config --cflags --libs trireme)"
cp -r "$ROOT/Tests/CInterface" "$WORK/source"
cd "$WORK/source"
clang -x c++ -std=c++11 -Wall -Wextra -Wpedantic -Werror -fsyntax-only "$PREFIX/include/trireme.h" || die "trireme.h is not valid C++"
gcc -std=c99 -Wall -Wextra -Wpedantic -Wpadded -Werror -fsyntax-only "$PREFIX/include/trireme_testing.h" || die "trireme.h is not valid C99"
gcc -std=gnu11 -g -Wall -Wextra -Werror -pthread ./*.c "${flags[@]}" -o tests || die "the tests of trireme.h do not build"
gcc -std=gnu11 -g -Wall -Wextra -Werror -pthread Daemon/main.c "${flags[@]}" -o daemon || die "the test of a daemon does not build"
LD_LIBRARY_PATH=$PREFIX/lib ./daemon || die "a child of fork hangs or fails in the C library"
# The tests of the schema need a typed service.
echo "{\"clusterID\": \"$ID\", \"interface\": \"lo\", \"group\": {\"port\": $GROUP}, \"allowSingleCopy\": true, \"durability\": \"memory\",
    \"members\": [{\"id\": 0, \"address\": \"127.0.0.1\", \"adminAddress\": \"127.0.0.1:$((BASE_PORT + 1))\"}]}" >typed.json
launch 0 "$WORK/typed.log" "$ROOT/.build/release/typed-service" typed.json 0 "$WORK/typed" "127.0.0.1:$BASE_PORT" --format
export TYPED_ADDRESS=127.0.0.1:$BASE_PORT
BASE_PORT=$((BASE_PORT + 20)) LD_LIBRARY_PATH=$PREFIX/lib timeout 300 ./tests "$WORK" "$@" >"$WORK/tests.log" 2>"$WORK/stderr.log" || die "a test of trireme.h has failed, or took 300 s"
[ ! -s "$WORK/stderr.log" ] || die "the C library wrote to stderr, although it had a log callback"

make -C "$ROOT" uninstall PREFIX="$PREFIX" DESTDIR= >/dev/null
[ -z "$(find "$PREFIX" ! -type d)" ] || die "make uninstall has left $(find "$PREFIX" ! -type d)"
say "the C library installs, exports $(wc -l <<<"$declared") functions, and passes its tests"
