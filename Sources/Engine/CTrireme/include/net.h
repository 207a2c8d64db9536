// UDP over IPv4 or IPv6: sockets for multicast and unicast, set up completely or refused with one sentence.
// Any thread.
#ifndef TRM_NET_H
#define TRM_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "address.h"
#include "annotations.h"

TRM_ASSUME_NONNULL_BEGIN

#define TRM_ADDRESS_TEXT_BYTES 46u

/// Reads an IPv4 or IPv6 address. Returns false for anything else.
bool trm_address_parse(const char *text, trm_address *address);

/// `text` has room for TRM_ADDRESS_TEXT_BYTES.
void trm_address_format(trm_address address, char *text);

typedef struct trm_interface {
    char name[16];
    uint32_t index;
    trm_address address;   ///< its first IPv4 address, or else its first IPv6 address that is not link-local
    uint32_t mtu_bytes;    ///< payload of one unfragmented datagram is this minus 28 (IPv6: 48), at most 65507
    bool up;
    bool loopback;
    bool multicast;        ///< the flag; Linux's `lo` does not have it and multicasts nevertheless
    bool routed;           ///< of a route: it leads through a router
    uint32_t megabits;     ///< what its link carries each second, in 10^6 bits; 0 where the driver does not say
} trm_interface;

/// Describes the interface with this name, or the one that holds this address. Returns 0, or
/// -errno and one sentence that names the interfaces there are.
int trm_interface_find(const char *name_or_address, trm_interface *out, char *message,
                       size_t message_capacity);

/// The MTU that the interface of this name has now, asked through any socket; or -errno.
int trm_interface_mtu(int descriptor, const char *name);

#define TRM_FEATURE_ON 1          ///< the feature is in use
#define TRM_FEATURE_CHANGEABLE 2  ///< `ethtool -K` can switch it

/// The TRM_FEATURE_ flags of one of an interface's features, such as "rx-gro"; or -errno. It needs no privilege.
int trm_interface_feature(const char *name, const char *feature);

/// Describes the interface through which the kernel routes from `source` to `destination`, without its address. `mtu_bytes` is the
/// route's where that is smaller, also if a router has reported it. `loopback` says that the destination is this host. Returns 0 or -errno.
int trm_route_find(trm_address source, trm_address destination, trm_interface *out);

/// Moves the calling thread, and those that it starts afterwards, into the network namespace at this
/// path, such as /run/netns/NAME. Returns 0, or -errno and one sentence.
int trm_network_namespace_enter(const char *path, char *message, size_t message_capacity);

typedef struct trm_udp_options {
    bool ipv6;                        ///< the family of all its addresses
    trm_address bind_address;         ///< zeros: any
    uint16_t bind_port;               ///< 0: the kernel chooses (or none, if only `connect_port` is set)
    trm_address connect_address;      ///< the only destination, where `connect_port` is not 0
    uint16_t connect_port;
    bool reuse_address;               ///< needed by several receivers of a group on one machine
    uint32_t interface_index;         ///< joins and multicast sends use only this one; 0: the routing table's
    trm_address interface_address;    ///< source address of IPv4 multicast
    const trm_address *TRM_NULLABLE groups;  ///< groups to join on that interface
    uint32_t group_count;
    bool loop;                        ///< receivers on this machine get what it multicasts
    uint8_t ttl;                      ///< of multicast; 0 means 1
    uint8_t dscp;                     ///< the class of service of what it sends, 0 to 63
    uint16_t segment_bytes;           ///< GSO: long sends are cut into datagrams of this payload; 0: off
    bool gro;                         ///< GRO: datagrams of one flow may arrive joined
    bool arrival_times;               ///< SO_TIMESTAMPNS: each datagram carries the time at which it came
    bool dont_fragment;               ///< IP_PMTUDISC_DO: refuse (-EMSGSIZE) instead of fragmenting
    uint32_t receive_buffer_bytes;    ///< wanted; 0: leave as it is
    uint32_t send_buffer_bytes;       ///< wanted; 0: leave as it is
} trm_udp_options;

/// Opens a socket: non-blocking, close-on-exec, IP_MULTICAST_ALL off (only joined groups arrive).
/// Buffer sizes are forced where privileges allow, else taken as far as the sysctl allows: see
/// `trm_udp_granted`. Returns the descriptor, or -errno and one sentence in `message`.
int trm_udp_open(const trm_udp_options *options, char *message, size_t message_capacity);

typedef struct trm_udp_buffers {
    uint32_t receive_bytes;           ///< usable payload, that is half of what the kernel reports
    uint32_t send_bytes;
    uint32_t receive_limit_bytes;     ///< net.core.rmem_max
    uint32_t send_limit_bytes;        ///< net.core.wmem_max
    uint16_t port;                    ///< the port it is bound to
} trm_udp_buffers;

/// What the kernel granted. It charges a datagram with its overhead as well, which for small ones is
/// more than their bytes; therefore it reserves twice of what was asked. Returns 0 or -errno.
int trm_udp_granted(int descriptor, trm_udp_buffers *out);

/// Joins the groups of `options` anew on an open socket, and multicasts through their interface from now on: it may have been made
/// anew, and a switch may have forgotten who joined. `former_index` is the interface on which they were joined before. Returns 0, or
/// -errno and one sentence.
int trm_udp_rejoin(int descriptor, const trm_udp_options *options, uint32_t former_index, char *message,
                   size_t message_capacity);

/// Leaves a group that the socket has joined on that interface, if it has.
void trm_udp_leave(int descriptor, trm_address group, uint32_t interface_index);

/// Sets the class of service of what an open socket sends. Returns 0 or -errno.
int trm_udp_classify(int descriptor, bool ipv6, uint8_t dscp);

/// Changes `segment_bytes` of an open socket; 0: what is sent is one datagram. Returns 0 or -errno.
int trm_udp_cut(int descriptor, uint16_t segment_bytes);

/// Datagrams that the kernel dropped at this socket because its buffer was full (SO_MEMINFO). 0 if unknown.
uint64_t trm_udp_drops(int descriptor);

TRM_ASSUME_NONNULL_END

#endif
