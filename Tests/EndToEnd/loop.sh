# Loop devices that a script makes for itself. Source it after lib.sh. They are removed when the script ends.
LOOPS=()
# new_loop MIB SECTOR_BYTES [IMAGE]: appends a blank one to LOOPS. The kernel removes it with this script's descriptor, also after kill -9.
new_loop() {
    local image=${3:-$WORK/loop-${#LOOPS[@]}.image} loop descriptor
    truncate -s "$1M" "$image"
    loop=$(losetup --find --show --partscan --sector-size "$2" "$image")
    # shellcheck disable=SC2034  # it only has to stay open
    exec {descriptor}<"$loop"
    losetup --detach "$loop"
    LOOPS+=("$loop")
}
unmount() { ! mountpoint -q "$WORK/mounted" || umount -l "$WORK/mounted" || true; }
erase() { wipefs --quiet --all "$1" && blkdiscard --zeroout --length 1MiB "$1"; }
