// Marks on files, files that get their names when they are whole, and the removal of trees.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

#include "files.h"
#include "host.h"

int trm_file_mark(const char *path) {
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);  // not a site: the process id serves instead
    if (descriptor < 0) return -errno;
    trm_close_on_fork(descriptor);
    struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    if (fcntl(descriptor, F_OFD_SETLK, &lock) == 0) return descriptor;  // not a site: the same
    int error = -errno;
    close(descriptor);
    return error;
}

bool trm_file_is_marked(const char *path) {
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);  // not a site: only tools ask
    if (descriptor < 0) return false;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    bool asked = fcntl(descriptor, F_OFD_GETLK, &lock) == 0;  // not a site: only tools ask
    close(descriptor);
    return asked && lock.l_type != F_UNLCK;
}

int trm_file_open_unnamed(const char *directory) {
    int descriptor = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);  // not a site: a backup's file
    return descriptor < 0 ? -errno : descriptor;
}

int trm_file_name(int descriptor, const char *path) {
    char own[32];
    snprintf(own, sizeof own, "/proc/self/fd/%d", descriptor);
    int result = linkat(AT_FDCWD, own, AT_FDCWD, path, AT_SYMLINK_FOLLOW);  // not a site: a backup's file
    return result == 0 ? 0 : -errno;
}

int trm_file_rename_new(const char *from, const char *to) {
    int result = renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);  // not a site: a backup's file
    if (result == 0) return 0;
    if (errno != EINVAL && errno != ENOSYS) return -errno;
    // NFS lacks that flag. A link replaces nothing either, even where two writers race for the name.
    if (link(from, to) == 0) {
        unlink(from);
        return 0;
    }
    if (errno == EEXIST || access(to, F_OK) == 0) return -EEXIST;  // not a site: a backup's file
    return rename(from, to) == 0 ? 0 : -errno;  // not a site: a backup's file
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place) {
    (void)status, (void)kind, (void)place;
    return remove(path) == 0 || errno == ENOENT ? 0 : errno;
}

int trm_tree_remove(const char *path) {
    int result = nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
    if (result >= 0) return -result;
    // The walk also ends with ENOENT if an entry vanishes, so only the root can say that all is gone.
    return errno == ENOENT ? -remove_entry(path, NULL, 0, NULL) : -errno;
}
