// IPv4 and IPv6 addresses in one form, and how they become the kernel's.
#ifndef TRM_ADDRESS_H
#define TRM_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "annotations.h"

TRM_ASSUME_NONNULL_BEGIN

/// The 128 bits of an IPv6 address in host byte order, XOR those of ::ffff:0:0. So an IPv4 address is `low` alone,
/// and all zeros are 0.0.0.0, which stands for "none" or "any" in both families.
typedef struct trm_address {
    uint64_t high;
    uint32_t middle, low;
} trm_address;

typedef union trm_place {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} trm_place;

static inline bool trm_address_is_v6(trm_address address) { return (address.high | address.middle) != 0; }

/// Writes a sockaddr_in6 if `ipv6` is set, and else a sockaddr_in. Returns its length.
static inline uint32_t trm_place_write(void *out, trm_address address, uint16_t port, bool ipv6) {
    if (!ipv6) {
        struct sockaddr_in place = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(address.low)}};
        memcpy(out, &place, sizeof place);
        return sizeof place;
    }
    struct sockaddr_in6 place = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    const uint32_t words[4] = {htonl((uint32_t)(address.high >> 32)), htonl((uint32_t)address.high),
                               htonl(address.middle ^ 0xffffu), htonl(address.low)};
    if (trm_address_is_v6(address)) memcpy(&place.sin6_addr, words, sizeof words);
    memcpy(out, &place, sizeof place);
    return sizeof place;
}

/// Reads the address of a sockaddr_in or a sockaddr_in6, which may be unaligned.
static inline trm_address trm_place_read(const void *place) {
    struct sockaddr_in v4;
    memcpy(&v4, place, sizeof v4);
    if (v4.sin_family != AF_INET6) return (trm_address){.low = ntohl(v4.sin_addr.s_addr)};
    uint32_t words[4];
    memcpy(words, (const char *)place + __builtin_offsetof(struct sockaddr_in6, sin6_addr), sizeof words);
    return (trm_address){(uint64_t)ntohl(words[0]) << 32 | ntohl(words[1]), ntohl(words[2]) ^ 0xffffu, ntohl(words[3])};
}

TRM_ASSUME_NONNULL_END

#endif
