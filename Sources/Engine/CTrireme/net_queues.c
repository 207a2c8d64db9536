// The receive queues of a network card, by the numbers under which the kernel polls them (NAPI).
#define _GNU_SOURCE
#include <errno.h>
#include <linux/genetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "uring.h"

// NETDEV_CMD_NAPI_GET and NETDEV_A_NAPI_ID of the family "netdev", since Linux 6.8. Older headers lack them.
enum { get_queue = 11, queue_number = 2 };

typedef struct message {
    struct nlmsghdr header;
    struct genlmsghdr command;
    char attributes[4096];
} message;

uint32_t trm_socket_queue(int descriptor) {
    uint32_t queue = 0;
    socklen_t length = sizeof queue;
    return getsockopt(descriptor, SOL_SOCKET, SO_INCOMING_NAPI_ID, &queue, &length) == 0 ? queue : 0;  // not a site: it may fail
}

/// Sends a request with one attribute. Returns the bytes of the answer's attributes, or -errno.
static int ask(int link, uint16_t family, uint8_t command, uint16_t name, const void *value, uint16_t bytes, message *answer) {
    struct nlattr attribute = {.nla_len = (uint16_t)(sizeof attribute + bytes), .nla_type = name};
    message request = {.header = {.nlmsg_type = family, .nlmsg_flags = NLM_F_REQUEST}, .command = {.cmd = command, .version = 1}};
    request.header.nlmsg_len = (uint32_t)offsetof(message, attributes) + NLMSG_ALIGN(attribute.nla_len);
    memcpy(request.attributes, &attribute, sizeof attribute);
    memcpy(request.attributes + sizeof attribute, value, bytes);
    if (send(link, &request, request.header.nlmsg_len, 0) < 0) return -EIO;  // not a site: the next look asks again
    int length = (int)recv(link, answer, sizeof *answer, MSG_DONTWAIT) - (int)offsetof(message, attributes);  // not a site: the same
    if (length < 0) return -EIO;
    if (answer->header.nlmsg_type == NLMSG_ERROR) memcpy(&length, &answer->command, sizeof length);
    return length;
}

bool trm_card_queue_is_gone(uint32_t queue) {
    int link = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_GENERIC);  // not a site: the next look asks again
    if (link < 0) return false;
    message answer = {0};
    int length = ask(link, GENL_ID_CTRL, CTRL_CMD_GETFAMILY, CTRL_ATTR_FAMILY_NAME, "netdev", sizeof "netdev", &answer);
    uint16_t family = 0;
    struct nlattr next;
    for (int at = 0; at + 8 <= length; at += (int)NLMSG_ALIGN(next.nla_len)) {
        memcpy(&next, answer.attributes + at, sizeof next);
        if (next.nla_len < sizeof next) break;
        if (next.nla_type == CTRL_ATTR_FAMILY_ID) memcpy(&family, answer.attributes + at + sizeof next, sizeof family);
    }
    int result = family ? ask(link, family, get_queue, queue_number, &queue, sizeof queue, &answer) : 0;
    close(link);
    // The first kernels with this request answer EINVAL.
    return result == -ENOENT || result == -EINVAL;
}
