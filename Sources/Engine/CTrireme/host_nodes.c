// NUMA nodes, through the host's own libnuma. Its licence is the LGPL, so no program of ours contains it.
#define _GNU_SOURCE
#include "nodes.h"

#include <dlfcn.h>
#include <linux/mempolicy.h>
#include <pthread.h>
#include <string.h>

#define NODES_MAXIMUM 1024

struct bitmask;
static struct {
    int (*node_of_cpu)(int);
    int (*distance)(int, int);
    struct bitmask **usable_nodes;
    int (*is_set)(const struct bitmask *, unsigned);
    long (*bind)(void *, unsigned long, int, const unsigned long *, unsigned long, unsigned);
} numa;
static bool is_loaded;
// libnuma fills its tables at their first use, without a lock of its own.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static bool find(void *library, const char *name, void *function) {
    void *code = dlsym(library, name);
    memcpy(function, &code, sizeof code);
    return code != NULL;
}

// It does not ask numa_available(). A container may forbid memory policies, and its nodes and distances still count.
static void load(void) {
    void *library = dlopen("libnuma.so.1", RTLD_NOW | RTLD_LOCAL);
    is_loaded = library && find(library, "numa_node_of_cpu", &numa.node_of_cpu) &&
                find(library, "numa_distance", &numa.distance) &&
                find(library, "numa_all_nodes_ptr", &numa.usable_nodes) &&
                find(library, "numa_bitmask_isbitset", &numa.is_set) &&
                find(library, "mbind", &numa.bind);
}

bool trm_nodes_are_known(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return is_loaded;
}

int trm_node_of_cpu(int cpu) {
    if (!trm_nodes_are_known()) return 0;
    pthread_mutex_lock(&lock);
    int node = numa.node_of_cpu(cpu);
    pthread_mutex_unlock(&lock);
    return node < 0 ? 0 : node;
}

int trm_node_distance(int from, int to) {
    if (!trm_nodes_are_known()) return 0;
    pthread_mutex_lock(&lock);
    int distance = numa.distance(from, to);
    pthread_mutex_unlock(&lock);
    return distance;
}

bool trm_node_is_usable(int node) {
    // libnuma reads this mask from /proc. Its numa_get_mems_allowed() needs a system call that containers forbid.
    return trm_nodes_are_known() ? numa.is_set(*numa.usable_nodes, (unsigned)node) : node == 0;
}

bool trm_node_prefer(void *base, size_t bytes, int node) {
    if (node < 0 || node >= NODES_MAXIMUM || !trm_nodes_are_known()) return false;
    enum { word_bits = 8 * sizeof(unsigned long) };
    unsigned long nodes[NODES_MAXIMUM / word_bits] = {0};
    nodes[node / word_bits] = 1ul << node % word_bits;
    // Preferred, not bound: memory of another node is slow, and none at all ends the process.
    return numa.bind(base, bytes, MPOL_PREFERRED, nodes, NODES_MAXIMUM, 0) == 0;
}
