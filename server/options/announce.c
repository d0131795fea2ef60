#include "server/options/announce.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <xxhash.h>

#include "server/options/bind.h"
#include "server/options/keep_words.h"

enum { CLIENT_PORT_ABOVE = 10000, REPLICA_PORT_ABOVE = 100, PORT_MAX = 65535, ZONE_NAME_MAX = 63 };

int announce_link_port(const struct options *o)
{
    return o->cluster_link_port != 0 ? o->cluster_link_port : o->cluster_port + 1;
}

int announce_client_port(const struct options *o)
{
    if (o->cluster_client_port != 0)
        return o->cluster_client_port;
    if (o->port != 0)
        return o->port + CLIENT_PORT_ABOVE;
    return o->tls_port != 0 ? o->tls_port + CLIENT_PORT_ABOVE : 0;
}

/* ---- addresses ---- */

static bool from_sockaddr(const struct sockaddr *from, struct address *out)
{
    if (from->sa_family == AF_INET) {
        *out = (struct address){.ip = {[10] = 0xff, [11] = 0xff}};
        memcpy(out->ip + 12, &((const struct sockaddr_in *)(const void *)from)->sin_addr, 4);
    } else if (from->sa_family == AF_INET6) {
        *out = (struct address){.port = 0};
        memcpy(out->ip, &((const struct sockaddr_in6 *)(const void *)from)->sin6_addr, 16);
    }
    return from->sa_family == AF_INET || from->sa_family == AF_INET6;
}

static bool is_loopback(const struct address *a)
{
    static const uint8_t one[16] = {[15] = 1};

    return address_is_v4(a) ? a->ip[12] == 127 : memcmp(a->ip, one, sizeof one) == 0;
}

/* A link-local address is only valid on one network link, and each machine has another one. So other nodes
 * cannot use it. */
static bool is_link_local(const struct address *a)
{
    return !address_is_v4(a) && a->ip[0] == 0xfe && (a->ip[1] & 0xc0) == 0x80;
}

static bool is_wildcard(const struct address *a)
{
    static const uint8_t zero[16] = {0};

    return memcmp(a->ip + 12, zero, 4) == 0 && (address_is_v4(a) || memcmp(a->ip, zero, 16) == 0);
}

/* `host` is an address, or a name that has one. */
static bool look_up(const char *host, struct address *out)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *list = NULL;
    bool ok = getaddrinfo(host, NULL, &hints, &list) == 0 && from_sockaddr(list->ai_addr, out);

    if (list != NULL)
        freeaddrinfo(list);
    return ok;
}

static bool on_this_machine(const struct address *a)
{
    struct ifaddrs *all = NULL;
    bool found = false;

    if (getifaddrs(&all) != 0)
        return true; /* then bind() will report the error */
    for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next) {
        struct address one;

        found = i->ifa_addr != NULL && from_sockaddr(i->ifa_addr, &one) &&
                memcmp(one.ip, a->ip, sizeof one.ip) == 0;
    }
    freeifaddrs(all);
    return found;
}

/* Finds an address that other machines can reach. It has the same IP version as the wildcard address. For
 * "::", IPv4 is possible, too, but only if there is no IPv6 address. */
static bool reachable_one(bool v4, struct address *out)
{
    struct ifaddrs *all = NULL;
    bool found = false;

    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
        struct address one;

        if (i->ifa_addr == NULL || !(i->ifa_flags & IFF_UP) || !from_sockaddr(i->ifa_addr, &one) ||
            is_loopback(&one) || is_link_local(&one) || (found && address_is_v4(&one) != v4) ||
            (v4 && !address_is_v4(&one)))
            continue;
        if (!found || address_is_v4(out) != v4)
            *out = one;
        found = true;
    }
    freeifaddrs(all);
    return found;
}

/* ---- bind ---- */

struct bound {
    struct address first;
    bool some, loopback; /* all addresses are loopback addresses */
    bool all_v4, all_v6; /* the option contains "*" or "::*" */
};

static bool is_near(const struct address *a)
{
    return is_loopback(a) || is_link_local(a);
}

static void take_address(const struct address *a, struct bound *bound)
{
    if (!bound->some || (is_near(&bound->first) && !is_near(a)))
        bound->first = *a; /* if other machines can reach this node at all, they use this address */
    bound->loopback &= is_loopback(a);
    bound->some = true;
    bound->all_v4 |= is_wildcard(a) && address_is_v4(a);
    bound->all_v6 |= is_wildcard(a) && !address_is_v4(a);
}

static bool read_bind(const char *bind, struct bound *bound, char *err, size_t err_len)
{
    struct bind_list list;
    bool *there;

    *bound = (struct bound){.loopback = true};
    if (!bind_read(bind, &list, err, err_len))
        return false;
    there = calloc(list.len + 1, sizeof *there);
    for (size_t i = 0; i < list.len && there != NULL; i++) {
        struct address a;

        there[i] = from_sockaddr((const struct sockaddr *)&list.addresses[i].at, &a) &&
                   (is_wildcard(&a) || on_this_machine(&a));
    }
    for (size_t i = 0; i < list.len && there != NULL; i++) {
        struct address a;

        if (from_sockaddr((const struct sockaddr *)&list.addresses[i].at, &a) &&
            (there[i] || !bind_can_miss(&list, i, there)))
            take_address(&a, bound);
    }
    free(there);
    bind_free(&list);
    if (!bound->some)
        snprintf(err, err_len, "bind: a node of a cluster needs an address for its cluster-port");
    return bound->some;
}

static bool is_for_others(const struct address *a, const char *option, char *err, size_t err_len)
{
    char text[ADDRESS_TEXT_MAX];

    if (!is_link_local(a))
        return true;
    address_print(a, text);
    snprintf(err, err_len, "%s: %.*s is " ANNOUNCE_ONE_LINK, option, (int)(strrchr(text, ':') - text), text);
    return false;
}

/* Chooses the address that the node announces to other nodes. */
static bool choose_told(const struct options *o, const struct bound *bound, struct address *told, char *err,
                        size_t err_len)
{
    const struct address *listen = &bound->first;

    if (o->cluster_announce_ip[0] != '\0') {
        if (look_up(o->cluster_announce_ip, told) && !is_wildcard(told))
            return is_for_others(told, "cluster-announce-ip", err, err_len);
        snprintf(err, err_len, "cluster-announce-ip: other nodes cannot reach %.100s",
                 o->cluster_announce_ip);
        return false;
    }
    if (!is_wildcard(listen)) {
        *told = *listen;
        return true;
    }
    if (reachable_one(address_is_v4(listen), told) || (bound->all_v6 && reachable_one(false, told)))
        return true;
    snprintf(err, err_len,
             "bind means all addresses, but this machine has only loopback addresses: set "
             "cluster-announce-ip to the address at which other nodes reach this one");
    return false;
}

/* cluster-port uses only one socket. So if `bind` stands for all addresses, this chooses the wildcard address
 * with the IP version that other nodes use. */
static struct address choose_listen(const struct bound *bound, const struct address *told)
{
    static const struct address all_v4 = {.ip = {[10] = 0xff, [11] = 0xff}}, all_v6 = {.port = 0};

    if (is_wildcard(&bound->first) && (address_is_v4(told) ? bound->all_v4 : bound->all_v6))
        return address_is_v4(told) ? all_v4 : all_v6;
    return bound->first;
}

/* ---- ports and names ---- */

static bool check_ports(const struct options *o, char *err, size_t err_len)
{
    if (announce_link_port(o) > PORT_MAX) {
        snprintf(err, err_len, "cluster-link-port: cluster-port + 1 = %d is no port: choose one",
                 announce_link_port(o));
        return false;
    }
    if (announce_client_port(o) > PORT_MAX) {
        snprintf(err, err_len, "cluster-client-port: port + %d = %d is no port: choose one",
                 CLIENT_PORT_ABOVE, announce_client_port(o));
        return false;
    }
    return true;
}

static bool fill_services(const struct options *o, struct services *s, char *err, size_t err_len)
{
    struct in6_addr room;
    int client = o->cluster_announce_port != 0 ? o->cluster_announce_port : announce_client_port(o);
    int link = o->cluster_announce_link_port != 0 ? o->cluster_announce_link_port : announce_link_port(o);

    *s = (struct services){.port = (uint16_t)o->port,
                           .client_port = (uint16_t)client,
                           .memcache_port =
                               (uint16_t)(o->memcache_port != 0 ? o->memcache_port : o->memcache_tls_port),
                           .link_port = (uint16_t)link};
    if (inet_pton(AF_INET, o->announce_host, &room) == 1 || inet_pton(AF_INET6, o->announce_host, &room) == 1)
        return true; /* this is an address, not a name */
    if (!hostname_valid(o->announce_host)) {
        snprintf(err, err_len, "announce-host: in a cluster, it can have at most %d letters, digits and ._-",
                 HOSTNAME_MAX);
        return false;
    }
    snprintf(s->hostname, sizeof s->hostname, "%s", o->announce_host);
    return true;
}

/* Gossip has room for ZONE_MAX characters. Nodes only compare zones, so a longer name is announced as its
 * beginning and its hash. All versions must compute the same text. */
static bool fill_zone(const char *name, char zone[ZONE_MAX + 1])
{
    size_t len = strlen(name);

    for (size_t at = 0; at < len; at += ZONE_MAX) {
        snprintf(zone, ZONE_MAX + 1, "%.*s", ZONE_MAX, name + at);
        if (!zone_valid(zone))
            return false;
    }
    if (len > ZONE_MAX)
        snprintf(zone, ZONE_MAX + 1, "%.6s:%08x", name, (unsigned)XXH32(name, len, 0));
    return len <= ZONE_NAME_MAX;
}

bool announce_find(const struct options *o, struct announce *out, char *err, size_t err_len)
{
    struct bound bound;

    *out = (struct announce){.loopback = false};
    if (!fill_zone(o->zone, out->zone)) {
        snprintf(err, err_len, "zone: at most %d letters, digits and ._:/-", ZONE_NAME_MAX);
        return false;
    }
    if (!check_ports(o, err, err_len) || !fill_services(o, &out->services, err, err_len) ||
        !read_bind(o->bind, &bound, err, err_len) || !is_for_others(&bound.first, "bind", err, err_len) ||
        !choose_told(o, &bound, &out->told, err, err_len))
        return false;
    out->listen = choose_listen(&bound, &out->told);
    out->listen.port = (uint16_t)o->cluster_port;
    out->told.port =
        (uint16_t)(o->cluster_announce_bus_port != 0 ? o->cluster_announce_bus_port : o->cluster_port);
    out->loopback = bound.loopback && is_loopback(&out->told);
    return true;
}

/* ---- for Sentinel clients ---- */

static int master_port(const struct options *o)
{
    return o->port != 0 ? o->port : o->tls_port;
}

int announce_replica_port(const struct options *o)
{
    int port =
        o->sentinel_replica_port != 0 ? o->sentinel_replica_port : o->sentinel_port + REPLICA_PORT_ABOVE;

    return o->sentinel_port != 0 && port != master_port(o) ? port : 0;
}

/* Applies a word of sentinel-announce-ports. Returns false if it is wrong. */
static bool tell_instead(struct slice word, const struct sentinel_ports *real, struct sentinel_ports *told)
{
    const uint8_t *colon = memchr(word.data, ':', word.len);
    size_t len = colon != NULL ? (size_t)(colon - word.data) : 0;
    int64_t from, to;

    if (colon == NULL || !slice_to_i64((struct slice){word.data, len}, &from) ||
        !slice_to_i64((struct slice){colon + 1, word.len - len - 1}, &to) || from < 1 || from > PORT_MAX ||
        to < 1 || to > PORT_MAX)
        return false;
    if (from == real->master)
        told->master = (int)to;
    if (from == real->sentinel)
        told->sentinel = (int)to;
    if (from == real->replica)
        told->replica = (int)to;
    return true;
}

static struct sentinel_ports real_ports(const struct options *o)
{
    int replica = announce_replica_port(o);

    return (struct sentinel_ports){master_port(o), o->sentinel_port, replica != 0 ? replica : master_port(o)};
}

struct sentinel_ports announce_sentinel(const struct options *o)
{
    struct sentinel_ports real = real_ports(o), told = real;
    struct slice words = slice_of(o->sentinel_announce_ports), word;

    while (keep_word_next(&words, &word))
        (void)tell_instead(word, &real, &told);
    return told;
}

bool announce_check_sentinel(const struct options *o, char *err, size_t err_len)
{
    struct sentinel_ports real = real_ports(o), told;
    struct slice words = slice_of(o->sentinel_announce_ports), word;

    if (o->sentinel_name[0] == '\0') {
        snprintf(err, err_len, "sentinel-name: clients need a name, for example mymaster");
        return false;
    }
    if (real.master == 0) {
        snprintf(err, err_len, "sentinel-port: clients also need port or tls-port");
        return false;
    }
    if (real.replica > PORT_MAX) {
        snprintf(err, err_len, "sentinel-replica-port: sentinel-port + %d = %d is no port: choose one",
                 REPLICA_PORT_ABOVE, real.replica);
        return false;
    }
    while (keep_word_next(&words, &word)) {
        if (tell_instead(word, &real, &told))
            continue;
        snprintf(err, err_len, "sentinel-announce-ports: write <real port>:<told port>, and not %.*s",
                 (int)(word.len < 32 ? word.len : 32), (const char *)word.data);
        return false;
    }
    return true;
}

/* ---- seeds ---- */

/* Returns the colon in front of the port, or NULL if there is no port. An IPv6 address contains other
 * colons. */
static const char *port_of(const char *word)
{
    const char *colon = strrchr(word, ':');

    if (colon == NULL || (word[0] == '[' && strchr(word, ']') > colon))
        return NULL;
    return colon;
}

static bool names_one_link(const char *word, size_t len)
{
    struct address a = {0};
    char host[INET6_ADDRSTRLEN];
    size_t end = strcspn(word, "%]");

    if (word[0] != '[' || end >= len || end > sizeof host)
        return false;
    snprintf(host, sizeof host, "%.*s", (int)end - 1, word + 1);
    return inet_pton(AF_INET6, host, a.ip) == 1 && is_link_local(&a);
}

const char *announce_seed(const char *word, int port, char out[SEED_TEXT_MAX])
{
    static const char neither[] = "neither host nor host:port";
    const char *colon = port_of(word);
    size_t host = colon != NULL ? (size_t)(colon - word) : strlen(word);
    int len;

    if (colon != NULL) {
        char *end;
        unsigned long n = strtoul(colon + 1, &end, 10);

        if (colon[1] < '0' || colon[1] > '9' || *end != '\0' || n == 0 || n > PORT_MAX)
            return neither;
        port = (int)n;
    }
    if (host == 0 || (word[0] != '[' && memchr(word, ':', host) != NULL))
        return neither;
    if (names_one_link(word, host))
        return ANNOUNCE_ONE_LINK;
    len = snprintf(out, SEED_TEXT_MAX, "%.*s:%d", (int)host, word, port);
    return len > 0 && len < SEED_TEXT_MAX ? NULL : neither;
}
