#include "server/push/maint_notifications.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "server/core/out.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/net/conn.h"

enum moving { MOVING_NOT, MOVING_ADDRESS, MOVING_NAME, MOVING_NOWHERE };

enum {
    AWAY_S = 30, /* the node is back after this time, or has sent the message again */
    /* For clients that connect to the same address again: a load balancer may then choose another node. */
    BACK_S = 4,
    PLACE_MAX = 128,
};

bool moving_find(struct slice word, uint8_t *moving)
{
    static const struct {
        const char *word;
        enum moving moving;
    } types[] = {{"internal-ip", MOVING_ADDRESS},
                 {"external-ip", MOVING_ADDRESS},
                 {"internal-fqdn", MOVING_NAME},
                 {"external-fqdn", MOVING_NAME},
                 {"none", MOVING_NOWHERE}};

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (slice_is(word, types[i].word)) {
            *moving = (uint8_t)types[i].moving;
            return true;
        }
    }
    return false;
}

/* Chooses the node to which a client should go. Prefers nodes with the same port as this one, because some
 * clients only change the address. All connections from one machine go to the same node, but different
 * machines go to different nodes. */
static const struct view_member *choose(const struct worker *w, const struct routes *r, const char *address)
{
    const struct view *view = r->view;
    const char *colon = strrchr(address, ':');
    uint64_t from = XXH3_64bits(address, colon != NULL ? (size_t)(colon - address) : strlen(address));
    const struct view_member *found = NULL;

    for (size_t i = 0; i < view->member_count; i++) {
        size_t at = (from + i) % view->member_count;
        const struct view_member *m = &view->members[at];

        if (at == r->self || m->state != VIEW_ACTIVE || m->port == 0)
            continue;
        if (m->port == w->server->options.port)
            return m;
        if (found == NULL)
            found = m;
    }
    return found;
}

/* Writes "host:port". Returns false if the node has no address that clients understand. For example,
 * node-redis cuts an IPv6 address at the first colon, and then tries for minutes to connect to the rest. */
static bool print_place(const struct view_member *m, uint8_t moving, char text[PLACE_MAX])
{
    bool is_v4 = m->ip_bytes == 4, has_name = m->hostname[0] != '\0';
    char ip[INET6_ADDRSTRLEN] = "";

    inet_ntop(is_v4 ? AF_INET : AF_INET6, m->ip, ip, sizeof ip);
    snprintf(text, PLACE_MAX, "%s:%u", has_name && (moving == MOVING_NAME || !is_v4) ? m->hostname : ip,
             m->port);
    return is_v4 || has_name;
}

static void tell(struct worker *w, struct conn *c, const struct routes *r)
{
    const struct view_member *m = choose(w, r, c->session.address);
    uint8_t moving = c->session.moving;
    char place[PLACE_MAX] = "", text[256];
    unsigned number;
    struct out *out;
    int len;

    if (m == NULL || (!print_place(m, moving, place) && moving != MOVING_NOWHERE) ||
        (out = conn_push_buffer(c)) == NULL)
        return;
    /* The number only has to be unique for this process, which stops only once. */
    (void)sscanf(w->server->run_id, "%6x", &number);
    len = snprintf(text, sizeof text, ">4\r\n$6\r\nMOVING\r\n:%u\r\n:%d\r\n", number,
                   moving == MOVING_NOWHERE ? BACK_S : AWAY_S);
    if (moving == MOVING_NOWHERE)
        len += snprintf(text + len, sizeof text - (size_t)len, "_\r\n");
    else
        len += snprintf(text + len, sizeof text - (size_t)len, "$%zu\r\n%s\r\n", strlen(place), place);
    out_append(out, text, (size_t)len);
    c->session.moving_told = true;
}

void moving_tick(struct worker *w)
{
    const struct routes *routes = NULL;

    if (w->server->control == NULL || !control_drains(w->server->control))
        return;
    for (struct conn *c = w->conns; c != NULL; c = c->next) {
        struct session *s = &c->session;

        /* Clients that know the cluster find the new holders of the keys by themselves. */
        if (s->moving == MOVING_NOT || s->moving_told || s->resp < 3 || s->redirects)
            continue;
        if (routes == NULL && (routes = routes_pin_current(w->server)) == NULL)
            return;
        tell(w, c, routes);
    }
    routes_unpin(&routes);
}
