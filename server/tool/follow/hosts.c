#include "server/tool/follow/hosts.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

static const char DEFAULT_PORT[] = "5432";

/* Copies the first word of a list with commas. A list with one word has it for all hosts. */
static void take_word(const char **list, char word[HOST_WORD_MAX])
{
    size_t len = strcspn(*list, ",");

    snprintf(word, HOST_WORD_MAX, "%.*s", (int)len, *list);
    if ((*list)[len] == ',')
        *list += len + 1;
}

void hosts_read(PGconn *conn, struct hosts *hosts)
{
    PQconninfoOption *options = PQconninfo(conn);
    const char *names = postgres_option(options, "host"), *ips = postgres_option(options, "hostaddr"),
               *ports = postgres_option(options, "port");

    hosts->len = 1;
    for (const char *at = ips[0] != '\0' ? ips : names; *at != '\0' && hosts->len < HOSTS_MAX; at++)
        hosts->len += *at == ',';
    for (struct host *h = hosts->all; h < hosts->all + hosts->len; h++) {
        take_word(&names, h->name);
        take_word(&ips, h->ip);
        take_word(&ports, h->port);
        if (h->port[0] == '\0')
            strcpy(h->port, DEFAULT_PORT);
    }
    PQconninfoFree(options);
}

void hosts_of_url(const char *url, struct hosts *hosts)
{
    PGconn *conn = PQconnectStartParams((const char *[]){"dbname", NULL}, (const char *[]){url, NULL}, 1);

    hosts->len = 0;
    if (conn != NULL) {
        hosts_read(conn, hosts);
        PQfinish(conn);
    }
}

struct host host_in_use(PGconn *conn)
{
    struct host h;

    snprintf(h.name, sizeof h.name, "%s", PQhost(conn));
    snprintf(h.ip, sizeof h.ip, "%s", PQhostaddr(conn));
    snprintf(h.port, sizeof h.port, "%s", PQport(conn)[0] != '\0' ? PQport(conn) : DEFAULT_PORT);
    return h;
}

bool host_equals(const struct host *a, const struct host *b)
{
    return strcmp(a->port, b->port) == 0 && strcmp(a->ip, b->ip) == 0 &&
           (a->ip[0] != '\0' || strcmp(a->name, b->name) == 0);
}

static bool is_socket(const struct host *host)
{
    return host->ip[0] == '\0' && strchr("/@", host->name[0]) != NULL;
}

bool host_needs_lookup(const struct host *host)
{
    struct in6_addr ip;

    return host->ip[0] == '\0' && !is_socket(host) && inet_pton(AF_INET, host->name, &ip) != 1 &&
           inet_pton(AF_INET6, host->name, &ip) != 1;
}

static void add_unless(struct hosts *hosts, const struct host *host, const struct host *unwanted)
{
    if (hosts->len < HOSTS_MAX && !host_equals(host, unwanted))
        hosts->all[hosts->len++] = *host;
}

/* A name without an address is left out. */
static void add_addresses(struct hosts *hosts, struct host host, const struct host *unwanted)
{
    const struct addrinfo wish = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;

    if (getaddrinfo(host.ip[0] != '\0' ? host.ip : host.name, NULL, &wish, &found) != 0)
        return;
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        if (getnameinfo(a->ai_addr, a->ai_addrlen, host.ip, sizeof host.ip, NULL, 0, NI_NUMERICHOST) == 0)
            add_unless(hosts, &host, unwanted);
    }
    freeaddrinfo(found);
}

void hosts_remove(struct hosts *hosts, const struct host *unwanted)
{
    const struct hosts before = *hosts;

    hosts->len = 0;
    for (const struct host *h = before.all; h < before.all + before.len; h++) {
        if (is_socket(h))
            add_unless(hosts, h, unwanted);
        else
            add_addresses(hosts, *h, unwanted);
    }
}
