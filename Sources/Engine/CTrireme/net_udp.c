// UDP sockets, set up completely or refused with one sentence.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "message.h"
#include "faults_private.h"
#include "host.h"
#include "net.h"

#ifndef UDP_SEGMENT
#define UDP_SEGMENT 103
#endif
#ifndef UDP_GRO
#define UDP_GRO 104
#endif
#ifndef IPV6_MULTICAST_ALL
#define IPV6_MULTICAST_ALL 29
#endif
#ifndef SO_MEMINFO
#define SO_MEMINFO 55
#endif

/// Where a sentence goes. Each step below returns 0, or -errno after it has said what is wrong.
typedef struct refusal {
    char *message;
    size_t capacity;
} refusal;

static int set(int descriptor, int level, int option, int value) {
    return TRM_CALL(socket_option, setsockopt(descriptor, level, option, &value, sizeof value)) < 0 ? -errno : 0;
}

/// ADDRESS:PORT, with an IPv6 address in brackets.
typedef struct place_text {
    char text[TRM_ADDRESS_TEXT_BYTES + 8];
} place_text;

static place_text describe(trm_address address, uint16_t port) {
    char host[TRM_ADDRESS_TEXT_BYTES];
    trm_address_format(address, host);
    place_text all = {0};
    trm_say(all.text, sizeof all.text, trm_address_is_v6(address) ? "[%s]:%u" : "%s:%u", host, port);
    return all;
}

/// What names a group or an interface to setsockopt.
typedef struct membership {
    union {
        struct ip_mreqn v4;
        struct ipv6_mreq v6;
    } request;
    int level;
    socklen_t bytes;
} membership;

static membership membership_of(trm_address group, trm_address interface_address, uint32_t interface_index) {
    if (!trm_address_is_v6(group)) {
        const uint32_t own = trm_address_is_v6(interface_address) ? 0 : interface_address.low;
        return (membership){{.v4 = {{htonl(group.low)}, {htonl(own)}, (int)interface_index}}, IPPROTO_IP, sizeof(struct ip_mreqn)};
    }
    trm_place place;
    trm_place_write(&place, group, 0, true);
    return (membership){{.v6 = {place.v6.sin6_addr, interface_index}}, IPPROTO_IPV6, sizeof(struct ipv6_mreq)};
}

static int apply(int descriptor, int level, int option, int value, const char *what, const char *mend,
                 refusal r) {
    int error = set(descriptor, level, option, value);
    if (error < 0)
        trm_say(r.message, r.capacity, "The kernel refused %s = %d on a UDP socket: %s; %s.", what, value,
                strerror(-error), mend);
    return error;
}

static int bind_to(int descriptor, const trm_udp_options *o, refusal r) {
    if (o->reuse_address) {
        int error = apply(descriptor, SOL_SOCKET, SO_REUSEADDR, 1, "SO_REUSEADDR", "see socket(7)", r);
        if (error < 0) return error;
    }
    trm_place own;
    const socklen_t bytes = trm_place_write(&own, o->bind_address, o->bind_port, o->ipv6);
    if (TRM_CALL(socket_bind, bind(descriptor, &own.any, bytes)) == 0) return 0;
    int error = -errno;
    const char *mend = error == -EADDRINUSE      ? "choose another port, or end what uses it (ss -ulpn)"
                       : error == -EADDRNOTAVAIL ? "this machine lacks that address, or ip address shows it as tentative or dadfailed"
                       : error == -EACCES        ? "ports below 1024 need privileges"
                                                 : "see bind(2)";
    trm_say(r.message, r.capacity, "Cannot bind UDP to %s: %s; %s.", describe(o->bind_address, o->bind_port).text,
            strerror(-error), mend);
    return error;
}

static int join(int descriptor, const trm_udp_options *o, refusal r) {
    for (uint32_t i = 0; i < o->group_count; i++) {
        const membership wanted = membership_of(o->groups[i], o->interface_address, o->interface_index);
        const int option = o->ipv6 ? IPV6_JOIN_GROUP : IP_ADD_MEMBERSHIP;
        if (TRM_CALL(socket_join, setsockopt(descriptor, wanted.level, option, &wanted.request, wanted.bytes)) == 0)
            continue;
        int error = -errno;
        char text[TRM_ADDRESS_TEXT_BYTES];
        trm_address_format(o->groups[i], text);
        const char *mend =
            error == -ENOBUFS  ? "raise net.ipv4.igmp_max_memberships, which is smaller than the number of groups"
            : error == -EINVAL ? "groups lie between 224.0.0.0 and 239.255.255.255, or in ff00::/8"
                               : "check that the interface exists and is up (ip link)";
        trm_say(r.message, r.capacity, "Cannot join the multicast group %s on interface %u: %s; %s.", text,
                o->interface_index, strerror(-error), mend);
        return error;
    }
    return 0;
}

/// Chooses the interface of what this socket multicasts.
static int send_through(int descriptor, const trm_udp_options *o, refusal r) {
    if (o->interface_index == 0 && o->interface_address.low == 0) return 0;
    const membership v4 = membership_of((trm_address){0}, o->interface_address, o->interface_index);
    if (TRM_CALL(socket_interface,
                 o->ipv6 ? setsockopt(descriptor, IPPROTO_IPV6, IPV6_MULTICAST_IF, &o->interface_index, sizeof(int))
                         : setsockopt(descriptor, IPPROTO_IP, IP_MULTICAST_IF, &v4.request, v4.bytes)) == 0)
        return 0;
    int error = -errno;
    trm_say(r.message, r.capacity,
            "Cannot multicast through interface %u: %s; check that it exists and is up (ip link).",
            o->interface_index, strerror(-error));
    return error;
}

static int set_up_multicast(int descriptor, const trm_udp_options *o, refusal r) {
    // Otherwise a socket gets what any process of the machine has joined.
    const int level = o->ipv6 ? IPPROTO_IPV6 : IPPROTO_IP;
    int error = apply(descriptor, level, o->ipv6 ? IPV6_MULTICAST_ALL : IP_MULTICAST_ALL, 0, "IP_MULTICAST_ALL",
                      "Linux 4.20 has it", r);
    if (error < 0) return error;
    error = apply(descriptor, level, o->ipv6 ? IPV6_MULTICAST_HOPS : IP_MULTICAST_TTL, o->ttl ? o->ttl : 1,
                  "IP_MULTICAST_TTL", "1 to 255 are possible", r);
    if (error < 0) return error;
    error = apply(descriptor, level, o->ipv6 ? IPV6_MULTICAST_LOOP : IP_MULTICAST_LOOP, o->loop, "IP_MULTICAST_LOOP",
                  "0 and 1 are possible", r);
    if (error < 0) return error;
    return send_through(descriptor, o, r);
}

static int set_up_datagrams(int descriptor, const trm_udp_options *o, refusal r) {
    int error = 0;
    // Otherwise it would take the port from an IPv4 cluster on the same host.
    if (o->ipv6) error = apply(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, 1, "IPV6_V6ONLY", "see ipv6(7)", r);
    const int level = o->ipv6 ? IPPROTO_IPV6 : IPPROTO_IP;
    if (error == 0 && o->dont_fragment)
        error = apply(descriptor, level, o->ipv6 ? IPV6_MTU_DISCOVER : IP_MTU_DISCOVER, IP_PMTUDISC_DO, "IP_MTU_DISCOVER",
                      "see ip(7)", r);
    if (error == 0 && o->dscp && (error = trm_udp_classify(descriptor, o->ipv6, o->dscp)) < 0)
        trm_say(r.message, r.capacity, "The kernel refused the DSCP %u: %s; leave dscp out.", o->dscp, strerror(-error));
    if (error == 0 && o->segment_bytes)
        error = apply(descriptor, IPPROTO_UDP, UDP_SEGMENT, o->segment_bytes, "UDP_SEGMENT",
                      "Linux 4.18 or newer is needed", r);
    if (error == 0 && o->gro)
        error = apply(descriptor, IPPROTO_UDP, UDP_GRO, 1, "UDP_GRO", "Linux 5.0 or newer is needed", r);
    if (error == 0 && o->arrival_times)
        error = apply(descriptor, SOL_SOCKET, SO_TIMESTAMPNS, 1, "SO_TIMESTAMPNS", "Linux 2.6.22 has it", r);
    return error;
}

/// Forced where CAP_NET_ADMIN allows, else as far as the sysctl does: the caller looks at what was
/// granted and decides.
static void size_buffers(int descriptor, const trm_udp_options *o) {
    const uint32_t most = INT32_MAX / 2;  // the kernel doubles the value
    if (o->receive_buffer_bytes) {
        int bytes = (int)(o->receive_buffer_bytes < most ? o->receive_buffer_bytes : most);
        if (set(descriptor, SOL_SOCKET, SO_RCVBUFFORCE, bytes) < 0)
            set(descriptor, SOL_SOCKET, SO_RCVBUF, bytes);
    }
    if (o->send_buffer_bytes) {
        int bytes = (int)(o->send_buffer_bytes < most ? o->send_buffer_bytes : most);
        if (set(descriptor, SOL_SOCKET, SO_SNDBUFFORCE, bytes) < 0)
            set(descriptor, SOL_SOCKET, SO_SNDBUF, bytes);
    }
}

static int connect_to(int descriptor, const trm_udp_options *o, refusal r) {
    trm_place destination;
    const socklen_t bytes = trm_place_write(&destination, o->connect_address, o->connect_port, o->ipv6);
    if (TRM_CALL(socket_connect, connect(descriptor, &destination.any, bytes)) == 0) return 0;
    int error = -errno;
    trm_say(r.message, r.capacity, "Cannot send UDP to %s: %s; check the routes (ip route get).",
            describe(o->connect_address, o->connect_port).text, strerror(-error));
    return error;
}

int trm_udp_open(const trm_udp_options *options, char *message, size_t message_capacity) {
    refusal r = {message, message_capacity};
    int descriptor = TRM_CALL(socket, socket(options->ipv6 ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (descriptor < 0) {
        int error = -errno;
        trm_say(message, message_capacity, "Cannot make a UDP socket: %s.", strerror(-error));
        return error;
    }
    trm_close_on_fork(descriptor);
    // Buffers before joining: nothing arrives before there is room for it.
    size_buffers(descriptor, options);
    int error = set_up_multicast(descriptor, options, r);
    if (error == 0) error = set_up_datagrams(descriptor, options, r);
    if (error == 0 && (options->bind_port || options->bind_address.low || trm_address_is_v6(options->bind_address) ||
                       !options->connect_port))
        error = bind_to(descriptor, options, r);
    if (error == 0) error = join(descriptor, options, r);
    if (error == 0 && options->connect_port) error = connect_to(descriptor, options, r);
    if (error == 0) return descriptor;
    close(descriptor);
    return error;
}

static uint32_t setting(const char *path) {
    char text[32] = {0};
    FILE *file = fopen(path, "re");
    if (!file) return 0;
    uint32_t value = fgets(text, sizeof text, file) ? (uint32_t)strtoul(text, NULL, 10) : 0;
    fclose(file);
    return value;
}

int trm_udp_granted(int descriptor, trm_udp_buffers *out) {
    int receive = 0, send = 0;
    socklen_t length = sizeof receive;
    if (TRM_CALL(socket_receive_granted, getsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &receive, &length)) < 0)
        return -errno;
    if (TRM_CALL(socket_send_granted, getsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &send, &length)) < 0)
        return -errno;
    trm_place own = {0};
    length = sizeof own;
    if (TRM_CALL(socket_name, getsockname(descriptor, &own.any, &length)) < 0) return -errno;
    *out = (trm_udp_buffers){.receive_bytes = (uint32_t)receive / 2,
                             .send_bytes = (uint32_t)send / 2,
                             .receive_limit_bytes = setting("/proc/sys/net/core/rmem_max"),
                             .send_limit_bytes = setting("/proc/sys/net/core/wmem_max"),
                             .port = ntohs(own.v4.sin_port)};
    return 0;
}

void trm_udp_leave(int descriptor, trm_address group, uint32_t interface_index) {
    const membership held = membership_of(group, (trm_address){0}, interface_index);
    const int option = trm_address_is_v6(group) ? IPV6_LEAVE_GROUP : IP_DROP_MEMBERSHIP;
    // Refused where the interface took the membership with it: then there is nothing to leave.
    (void)TRM_CALL(socket_leave, setsockopt(descriptor, held.level, option, &held.request, held.bytes));
}

int trm_udp_rejoin(int descriptor, const trm_udp_options *options, uint32_t former_index, char *message,
                   size_t message_capacity) {
    refusal r = {message, message_capacity};
    for (uint32_t i = 0; i < options->group_count; i++) trm_udp_leave(descriptor, options->groups[i], former_index);
    int error = join(descriptor, options, r);
    return error < 0 ? error : send_through(descriptor, options, r);
}

int trm_udp_classify(int descriptor, bool ipv6, uint8_t dscp) {
    // The two lowest bits of that byte belong to ECN.
    return set(descriptor, ipv6 ? IPPROTO_IPV6 : IPPROTO_IP, ipv6 ? IPV6_TCLASS : IP_TOS, dscp << 2);
}

int trm_udp_cut(int descriptor, uint16_t segment_bytes) {
    return set(descriptor, IPPROTO_UDP, UDP_SEGMENT, segment_bytes);
}

uint64_t trm_udp_drops(int descriptor) {
    uint32_t information[16] = {0};
    socklen_t length = sizeof information;
    const size_t drops = 8;  // SK_MEMINFO_DROPS
    if (TRM_CALL(socket_drops, getsockopt(descriptor, SOL_SOCKET, SO_MEMINFO, information, &length)) < 0) return 0;
    return length > drops * sizeof *information ? information[drops] : 0;
}
