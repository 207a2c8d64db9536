// Addresses as text, and the machine's interfaces.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/ethtool.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "message.h"
#include "faults_private.h"
#include "net.h"

static void *bytes_of(trm_place *place) {
    return place->any.sa_family == AF_INET6 ? (void *)&place->v6.sin6_addr : (void *)&place->v4.sin_addr;
}

bool trm_address_parse(const char *text, trm_address *address) {
    trm_place place = {.v6 = {.sin6_family = strchr(text, ':') ? AF_INET6 : AF_INET}};
    if (inet_pton(place.any.sa_family, text, bytes_of(&place)) != 1) return false;
    *address = trm_place_read(&place);
    return true;
}

void trm_address_format(trm_address address, char *text) {
    trm_place place;
    trm_place_write(&place, address, 0, trm_address_is_v6(address));
    inet_ntop(place.any.sa_family, bytes_of(&place), text, TRM_ADDRESS_TEXT_BYTES);
}

static void name_of(struct ifreq *request, const char *name) {
    memset(request, 0, sizeof *request);
    trm_say(request->ifr_name, sizeof request->ifr_name, "%s", name);
}

int trm_interface_mtu(int descriptor, const char *name) {
    struct ifreq request;
    name_of(&request, name);
    return TRM_CALL(interface_mtu, ioctl(descriptor, SIOCGIFMTU, &request)) < 0 ? -errno : request.ifr_mtu;
}

/// What only the driver knows: how much fits a datagram, and how fast the link is, where it says that.
static int ask_driver(trm_interface *out) {
    int descriptor = TRM_CALL(interface_socket, socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (descriptor < 0) return -errno;
    int mtu = trm_interface_mtu(descriptor, out->name);
    if (mtu >= 0) out->mtu_bytes = (uint32_t)mtu;
    struct ifreq request;
    struct ethtool_cmd command = {.cmd = ETHTOOL_GSET};
    name_of(&request, out->name);
    request.ifr_data = (void *)&command;
    if (TRM_CALL(interface_speed, ioctl(descriptor, SIOCETHTOOL, &request)) == 0) {
        uint32_t speed = ethtool_cmd_speed(&command);
        out->megabits = speed == (uint32_t)SPEED_UNKNOWN ? 0 : speed;
    }
    close(descriptor);
    return mtu < 0 ? mtu : 0;
}

static int ask_ethtool(int descriptor, const char *name, void *command) {
    struct ifreq request;
    name_of(&request, name);
    request.ifr_data = command;
    return TRM_CALL(interface_features, ioctl(descriptor, SIOCETHTOOL, &request)) < 0 ? -errno : 0;
}

static int find_feature(int descriptor, const char *name, const char *feature) {
    // Linux 6 has 64 features. The kernel writes all their names, so it is asked for their number first.
    enum { MOST = 256 };
    union {
        struct ethtool_sset_info count;
        struct ethtool_gstrings names;
        struct ethtool_gfeatures states;
        char room[sizeof(struct ethtool_gstrings) + MOST * ETH_GSTRING_LEN];
    } answer = {.room = {0}};
    answer.count.cmd = ETHTOOL_GSSET_INFO;
    answer.count.sset_mask = 1 << ETH_SS_FEATURES;
    int error = ask_ethtool(descriptor, name, &answer);
    if (error != 0) return error;
    const uint32_t count = answer.count.data[0];
    if (count > MOST) return -E2BIG;
    answer.names.cmd = ETHTOOL_GSTRINGS;
    answer.names.string_set = ETH_SS_FEATURES;
    answer.names.len = count;
    if ((error = ask_ethtool(descriptor, name, &answer)) != 0) return error;
    uint32_t place = 0;
    while (place < count && strncmp((char *)answer.names.data + place * ETH_GSTRING_LEN, feature, ETH_GSTRING_LEN)) place++;
    if (place == count) return -ENOENT;
    answer.states.cmd = ETHTOOL_GFEATURES;
    answer.states.size = MOST / 32;
    if ((error = ask_ethtool(descriptor, name, &answer)) != 0) return error;
    const struct ethtool_get_features_block *block = &answer.states.features[place / 32];
    return (block->active >> place % 32 & 1 ? TRM_FEATURE_ON : 0) |
           (block->available >> place % 32 & 1 ? TRM_FEATURE_CHANGEABLE : 0);
}

int trm_interface_feature(const char *name, const char *feature) {
    int descriptor = TRM_CALL(interface_socket, socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (descriptor < 0) return -errno;
    const int found = find_feature(descriptor, name, feature);
    close(descriptor);
    return found;
}

/// The attribute of this type among `length` bytes of them, or NULL.
static const struct rtattr *attribute(const struct rtattr *next, size_t length, unsigned short type) {
    for (long left = (long)length; RTA_OK(next, left); next = RTA_NEXT(next, left))
        if (next->rta_type == type) return next;
    return NULL;
}

static uint32_t word_of(const struct rtattr *found) {
    uint32_t word = 0;
    if (found && RTA_PAYLOAD(found) >= sizeof word) memcpy(&word, RTA_DATA(found), sizeof word);
    return word;
}

static void append_address(struct nlmsghdr *header, unsigned short type, trm_address address, bool ipv6) {
    trm_place place;
    trm_place_write(&place, address, 0, ipv6);
    const size_t bytes = ipv6 ? 16 : 4;
    struct rtattr *next = (void *)((char *)header + header->nlmsg_len);
    *next = (struct rtattr){(unsigned short)RTA_LENGTH(bytes), type};
    memcpy(RTA_DATA(next), bytes_of(&place), bytes);
    header->nlmsg_len += next->rta_len;
}

int trm_route_find(trm_address source, trm_address destination, trm_interface *out) {
    memset(out, 0, sizeof *out);
    const bool ipv6 = trm_address_is_v6(destination);
    const unsigned char bits = ipv6 ? 128 : 32;
    union {
        struct {
            struct nlmsghdr header;
            struct rtmsg route;
        } as;
        char room[2048];
    } message = {.as = {
        .header = {.nlmsg_len = sizeof message.as, .nlmsg_type = RTM_GETROUTE, .nlmsg_flags = NLM_F_REQUEST},
        .route = {.rtm_family = ipv6 ? AF_INET6 : AF_INET, .rtm_dst_len = bits, .rtm_src_len = bits}}};
    append_address((void *)message.room, RTA_DST, destination, ipv6);
    append_address((void *)message.room, RTA_SRC, source, ipv6);
    int descriptor = TRM_CALL(route_socket, socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
    if (descriptor < 0) return -errno;
    // The kernel has answered when `send` returns.
    ssize_t bytes = TRM_CALL(route_question, send(descriptor, message.room, message.as.header.nlmsg_len, 0));
    if (bytes >= 0) bytes = TRM_CALL(route_answer, recv(descriptor, message.room, sizeof message.room, 0));
    int error = bytes < 0 ? -errno : 0;
    close(descriptor);
    if (error != 0) return error;
    if (!NLMSG_OK(&message.as.header, bytes) || message.as.header.nlmsg_type != RTM_NEWROUTE) return -ENETUNREACH;
    const struct rtattr *all = (const void *)(message.room + NLMSG_SPACE(sizeof message.as.route));
    size_t length = RTM_PAYLOAD(&message.as.header);
    out->index = word_of(attribute(all, length, RTA_OIF));
    out->loopback = message.as.route.rtm_type == RTN_LOCAL;
    out->routed = attribute(all, length, RTA_GATEWAY) || attribute(all, length, RTA_VIA);
    if (!if_indextoname(out->index, out->name)) return -errno;
    error = ask_driver(out);
    const struct rtattr *metrics = attribute(all, length, RTA_METRICS);
    uint32_t mtu = metrics ? word_of(attribute(RTA_DATA(metrics), RTA_PAYLOAD(metrics), RTAX_MTU)) : 0;
    if (mtu != 0 && mtu < out->mtu_bytes) out->mtu_bytes = mtu;
    return error;
}

int trm_interface_find(const char *name_or_address, trm_interface *out, char *message,
                       size_t message_capacity) {
    memset(out, 0, sizeof *out);
    struct ifaddrs *all = NULL;
    if (TRM_CALL(interface_list, getifaddrs(&all)) < 0) {
        int error = -errno;
        trm_say(message, message_capacity, "Cannot list the network interfaces: %s.", strerror(-error));
        return error;
    }
    trm_address wanted = {0};
    bool by_address = trm_address_parse(name_or_address, &wanted);
    char known[256] = "";
    int error = -ENODEV;
    // The list has all IPv4 addresses before the first IPv6 one.
    for (struct ifaddrs *i = all; i && error != 0; i = i->ifa_next) {
        if (!i->ifa_addr || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6)) continue;
        const trm_address address = trm_place_read(i->ifa_addr);
        const bool is_link_local = address.high >> 54 == 0x3fa;
        if (is_link_local) continue;
        if (by_address ? memcmp(&address, &wanted, sizeof address) == 0 : strcmp(i->ifa_name, name_or_address) == 0) {
            trm_say(out->name, sizeof out->name, "%s", i->ifa_name);
            out->index = if_nametoindex(i->ifa_name);
            out->address = address;
            out->up = (i->ifa_flags & IFF_UP) != 0;
            out->loopback = (i->ifa_flags & IFF_LOOPBACK) != 0;
            out->multicast = (i->ifa_flags & IFF_MULTICAST) != 0;
            error = 0;
        } else {
            char text[TRM_ADDRESS_TEXT_BYTES];
            trm_address_format(address, text);
            size_t used = strlen(known);
            trm_say(known + used, sizeof known - used, "%s%s (%s)", used ? ", " : "", i->ifa_name, text);
        }
    }
    freeifaddrs(all);
    if (error != 0) {
        trm_say(message, message_capacity,
                "There is no interface with an IP address named or numbered \"%s\"; there are: %s.%s",
                name_or_address, known[0] ? known : "none",
                by_address ? " Behind NAT, write one of these as the member's bindAddress." : "");
        return error;
    }
    error = ask_driver(out);
    if (error != 0)
        trm_say(message, message_capacity, "Cannot read the MTU of %s: %s.", out->name, strerror(-error));
    return error;
}
