// Giving a finished file its name, and removing trees.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "files.h"
#include "harness.h"

enum { NO_FILTERS = 77 };

/// NFS refuses RENAME_NOREPLACE. A link to nowhere stands for a file that another writer names just after the check.
static int rename_as_on_nfs(void) {
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_renameat2, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {4, filter};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 || prctl(PR_SET_SECCOMP, 2, &program) < 0) return NO_FILTERS;
    if (chdir(harness_path(".")) < 0 || close(creat("partial", 0600)) < 0 || symlink("nowhere", "taken") < 0) return 1;
    if (trm_file_rename_new("partial", "taken") != -EEXIST) return 2;
    if (trm_file_rename_new("partial", "free") != 0) return 3;
    return access("free", F_OK) == 0 && access("partial", F_OK) != 0 ? 0 : 4;
}

TEST(files, a_new_name_replaces_nothing_on_nfs) {
    int status = harness_child(rename_as_on_nfs);
    if (status == NO_FILTERS) harness_skip("this kernel has no seccomp filters");
    else CHECK_EQUAL(status, 0);
}

static int remove_trees_with_links(void) {
    if (chdir(harness_path(".")) < 0 || mkdir("kept", 0700) < 0 || close(creat("kept/file", 0600)) < 0) return 1;
    if (mkdir("tree", 0700) < 0 || mkdir("tree/inner", 0700) < 0 || close(creat("tree/inner/\xff", 0600)) < 0) return 1;
    if (symlink("../kept", "tree/link") < 0 || symlink("nowhere", "tree/broken") < 0 || symlink("kept", "link") < 0) return 1;
    if (trm_tree_remove("tree") != 0 || access("tree", F_OK) == 0) return 2;
    if (trm_tree_remove("link") != 0 || access("link", F_OK) == 0) return 3;
    if (trm_tree_remove("absent") != 0 || trm_tree_remove("kept/file/below") != -ENOTDIR) return 4;
    return access("kept/file", F_OK) == 0 ? 0 : 5;
}

TEST(files, removing_a_tree_follows_no_link) { CHECK_EQUAL(harness_child(remove_trees_with_links), 0); }
