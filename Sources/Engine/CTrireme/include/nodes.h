// NUMA nodes, through the host's own libnuma. It is loaded at the first call, so a program builds and runs without it. Any thread.
#ifndef TRM_NODES_H
#define TRM_NODES_H

#include <stdbool.h>
#include <stddef.h>

/// Whether libnuma.so.1 is loaded. Without it the calls below know one node, and bind nothing.
bool trm_nodes_are_known(void);

/// 0 where that is unknown.
int trm_node_of_cpu(int cpu);

/// How far one node's memory is from another's CPUs: 10 within a node, and 20 or more between sockets. 0 where that is unknown.
int trm_node_distance(int from, int to);

/// Whether the node has memory that the cpuset of this process allows.
bool trm_node_is_usable(int node);

/// Asks for the pages of this range on a node. Returns whether the kernel has agreed.
bool trm_node_prefer(void *base, size_t bytes, int node);

#endif
