#include "server/tool/follow/all_nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "cluster/slot.h"
#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/follow/deletes.h"
#include "server/tool/follow/node_wire.h"
#include "server/tool/follow/postgres.h"

enum { LIST_MS = 1000, ASKED_MAX = 16, MAX_WAIT_MS = 3000 };

enum question { ASK_PORT, ASK_LIST, ASK_LIMIT, SET_LIMIT, WRITE_LIMIT, ASK_TICKET, RETURN_TICKET };

/* The list of the nodes has the port for cluster clients, at which a node refuses the keys of others. So
 * deletes go to the other port, which INFO reports. */
struct peer {
    struct wire wire;
    char id[ID_LEN + 1];
    bool is_listed;
    bool is_alone;                  /* the node does not belong to a cluster */
    bool is_dead;                   /* the other nodes say so */
    int port;                       /* 0: not known yet */
    unsigned greeted;               /* wire.opened when the connection was used for the first time */
    enum question asked[ASKED_MAX]; /* the requests without a reply */
    unsigned asked_len;
    int64_t heard_ms;
    int64_t ticket, kept;   /* the last ticket, and the one to return; 0: none */
    char limits[LIMIT_MAX]; /* the value of its option max-age, if this command has set it */
    bool lacks_limit;       /* the node has refused the value */
    bool was_offered;       /* the value was sent on this connection */
    bool has_other_keys;    /* its limit is not for the keys of this command, so it must get no tickets */
    bool hides_options;     /* the user has no right to ask for max-age and keep */
};

static struct node first; /* the node that the user has named */
static struct peer *peers[NODES_MAX];
static size_t peers_len;
static struct wire keys, groups; /* to any node */
static int64_t listed_ms;
static const struct rule_keys *copies;
static const struct limit *limit;
static const char *own_id;
static uint64_t source; /* see nodes_set_source() */
static bool leads;
static char kept_why[RULE_ERROR_MAX]; /* "", or that the option keep names keys of the rules */
static struct nodes_others others = {.none = true};
static int64_t asked_ms, asked_before_ms; /* when tickets were requested the last time, and before that */
static char
    refusal[VALUE_MAX + HOST_LEN]; /* why a node has refused a ticket; "" if the last one was accepted */

/* ---- the list of the nodes ---- */

static struct peer *peer_of(const char *id)
{
    for (size_t i = 0; i < peers_len; i++) {
        if (strcmp(peers[i]->id, id) == 0)
            return peers[i];
    }
    return NULL;
}

static void add_peer(const char *id, struct node node)
{
    struct peer *p = calloc(1, sizeof *p);

    if (p == NULL || peers_len == NODES_MAX) {
        free(p);
        return;
    }
    peers[peers_len++] = p;
    snprintf(p->id, sizeof p->id, "%s", id);
    p->is_listed = true;
    node.user = first.user;
    node.tls = first.tls;
    wire_aim(&p->wire, &node);
}

/* Forgets nodes that have left. While one of them connects, its thread uses the memory. */
static void drop_peers(void)
{
    size_t kept = 0;

    for (size_t i = 0; i < peers_len; i++) {
        if (peers[i]->is_listed || peers[i]->wire.state == WIRE_OPENS) {
            peers[kept++] = peers[i];
        } else {
            redisFree(peers[i]->wire.node.link);
            free(peers[i]);
        }
    }
    peers_len = kept;
}

static void take_list(char *text)
{
    struct peer *p;

    struct listed_members members = members_read(text, SLOTS);

    for (size_t i = 0; i < peers_len; i++)
        peers[i]->is_listed = false;
    for (size_t i = 0; i < members.len; i++) {
        if (peer_of(members.all[i].id) == NULL)
            add_peer(members.all[i].id, member_node(&members.all[i], first.password));
        if ((p = peer_of(members.all[i].id)) != NULL) {
            p->is_listed = true;
            p->is_dead = strstr(members.all[i].flags, "fail") != NULL;
        }
    }
    free(members.all);
}

/* ---- one node ---- */

static void ask_peer(struct peer *p, enum question question, int argc, const char **argv)
{
    if (p->asked_len == ASKED_MAX)
        return;
    if (p->asked_len == 0)
        p->heard_ms = clock_steady().ms;
    p->asked[p->asked_len++] = question;
    wire_send(&p->wire, argc, argv, NULL);
}

/* Returns the address of the node, for a message. It is valid until the next call. */
static const char *address_of(const struct peer *p)
{
    static char text[HOST_LEN + 16];

    if (p->wire.node.path != NULL)
        return p->wire.node.path;
    snprintf(text, sizeof text, "%s:%d", p->wire.node.host, p->port != 0 ? p->port : p->wire.node.port);
    return text;
}

/* Returns NULL if the reply lacks the option. */
static const char *option_in(const redisReply *reply, const char *name)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i + 1 < reply->elements; i += 2) {
        if (strcmp(reply->element[i]->str, name) == 0)
            return reply->element[i + 1]->str;
    }
    return NULL;
}

/* Not before the first round, so that a command that refuses to start leaves no limit behind. */
static void ask_limit(struct peer *p)
{
    if (asked_ms != 0 && !p->hides_options)
        ask_peer(p, ASK_LIMIT, 4, (const char *[]){"CORRAL", "FOLLOWED", limit->name, "OPTIONS"});
}

static void ask_ticket(struct peer *p)
{
    ask_peer(p, ASK_TICKET, 3, (const char *[]){"CORRAL", "FOLLOWED", limit->name});
}

/* Sets the limit if the node has none. Only the command that reports replaces another one. The user may have
 * no right to do so, if all nodes have it. */
static void set_limit(struct peer *p, const char *before)
{
    enum limit_found found = limit_put(limit, before, p->limits);

    p->has_other_keys = found == LIMIT_OTHER_KEYS || found == LIMIT_NONE;
    if (found == LIMIT_NONE ||
        (leads && (p->has_other_keys || (found == LIMIT_OTHER_AGE && !p->was_offered)))) {
        p->was_offered = true;
        ask_peer(p, SET_LIMIT, 4, (const char *[]){"CONFIG", "SET", "max-age", p->limits});
    }
}

static void take_options(struct peer *p, const redisReply *reply)
{
    const char *max_age = option_in(reply, "max-age"), *keep = option_in(reply, "keep");

    if (keep != NULL && !rule_keys_are_kept(copies, keep, kept_why))
        kept_why[0] = '\0';
    if (max_age != NULL)
        set_limit(p, max_age);
    else if (reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "NOPERM", 6) == 0)
        p->hides_options = true;
}

/* The node has refused to set the limit, or to write its configuration file. */
static void say_limit(const struct peer *p, const char *what, const char *why)
{
    bool has_file = strstr(why, "without a config file") == NULL;

    printf("%s ", LOG_STRING(address_of(p)));
    if (has_file)
        printf("%s (%s). Add this line to the file:\n  max-age '", what, LOG_STRING(why));
    else
        printf("has no configuration file. Start it with this option the next time:\n  --max-age '");
    escape_print(stdout, slice_of(p->limits), false);
    printf("'\n");
    fflush(stdout);
}

/* The answer to CONFIG SET. */
static void take_limit(struct peer *p, const redisReply *reply)
{
    bool failed = reply->type == REDIS_REPLY_ERROR;

    if (failed && !p->lacks_limit)
        say_limit(p, "refuses the option max-age", reply->str);
    p->lacks_limit = failed;
    if (failed)
        return;
    p->has_other_keys = false;
    ask_ticket(p); /* perhaps in time for this round */
    ask_peer(p, WRITE_LIMIT, 2, (const char *[]){"CONFIG", "REWRITE"});
}

/* `by` is the name of a command, a colon, and a part of its source. Older commands send only their name. */
static void take_other(const char *by, uint64_t to)
{
    static uint32_t last;
    size_t len = strcspn(by, ":");
    uint32_t its = by[len] == ':' ? (uint32_t)strtoul(by + len + 1, NULL, 16) : (uint32_t)source;

    if (slice_equals((struct slice){(const uint8_t *)by, len}, slice_of(own_id)))
        return;
    if (its != last) /* the positions of two sources cannot be compared */
        others.to = 0;
    last = its;
    if (to <= others.to)
        return;
    /* The first position says nothing about whether the other command still runs. */
    others.moved_ms = others.to != 0 ? asked_before_ms : 0;
    others.to = to;
    others.differs = its != (uint32_t)source;
    snprintf(others.by, sizeof others.by, "%.*s", (int)len, by);
}

static void take_ticket(struct peer *p, const redisReply *reply)
{
    const char *by = "";
    uint64_t to = 0;

    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        const redisReply *value = reply->element[i + 1];

        if (strcmp(reply->element[i]->str, "ticket") == 0)
            p->ticket = value->integer;
        else if (strcmp(reply->element[i]->str, "to") == 0)
            to = postgres_position(value->str);
        else if (strcmp(reply->element[i]->str, "by") == 0)
            by = value->str;
    }
    if (p->hides_options) /* it has a limit, and nothing more can be known */
        p->has_other_keys = false;
    others.known = true;
    others.none &= to == 0;
    if (to != 0)
        take_other(by, to);
}

static void refuse_ticket(struct peer *p, const char *why)
{
    if (strstr(why, "no max-age is set") == NULL)
        snprintf(refusal, sizeof refusal, "%s: %s", address_of(p), why);
    else
        p->has_other_keys = true;
}

static void take_answer(struct peer *p, enum question question, redisReply *reply)
{
    bool failed = reply->type == REDIS_REPLY_ERROR;

    switch (question) {
    case ASK_PORT: p->port = failed ? 0 : (int)figure(reply, "tcp_port"); break;
    case ASK_LIST:
        p->is_alone = failed;
        if (!failed)
            take_list(reply->str);
        break;
    case ASK_LIMIT: take_options(p, reply); break;
    case SET_LIMIT: take_limit(p, reply); break;
    case WRITE_LIMIT:
        if (failed)
            say_limit(p, "cannot write its configuration file", reply->str);
        break;
    case RETURN_TICKET:
        if (!failed)
            refusal[0] = '\0';
        /* fall through */
    case ASK_TICKET:
        others.answered = true;
        if (failed)
            refuse_ticket(p, reply->str);
        else if (reply->type == REDIS_REPLY_ARRAY)
            take_ticket(p, reply);
        break;
    }
}

static void serve_peer(struct peer *p, int64_t now_ms)
{
    redisReply *reply;

    if (!wire_turn(&p->wire)) {
        p->asked_len = 0;
        return;
    }
    if (p->greeted != p->wire.opened) {
        p->greeted = p->wire.opened;
        p->asked_len = 0;
        p->ticket = p->kept = 0;
        p->is_alone = p->lacks_limit = p->was_offered = p->has_other_keys = p->hides_options = false;
        ask_peer(p, ASK_PORT, 2, (const char *[]){"INFO", "server"});
        ask_limit(p);
    }
    while (p->asked_len > 0 && (reply = wire_receive(&p->wire)) != NULL) {
        enum question question = p->asked[0];

        memmove(p->asked, p->asked + 1, --p->asked_len * sizeof p->asked[0]);
        p->heard_ms = now_ms;
        take_answer(p, question, reply);
        freeReplyObject(reply);
    }
    if (p->asked_len > 0 && now_ms - p->heard_ms > MAX_WAIT_MS)
        wire_break(&p->wire, "no answer");
}

/* ---- all nodes ---- */

/* If the connection has failed, takes the next node that answers. */
static void aim(struct wire *wire)
{
    static size_t next;

    if (wire->state != WIRE_CLOSED || !wire->failed)
        return;
    for (size_t i = 0; i < peers_len; i++) {
        struct peer *p = peers[next++ % peers_len];

        if (p->wire.state == WIRE_OPEN && p->port != 0) {
            struct node node = p->wire.node; /* only now has the connecting thread finished with it */

            node.port = p->port;
            wire_aim(wire, &node);
            return;
        }
    }
    wire_aim(wire, &first);
}

void nodes_turn(void)
{
    int64_t now_ms = clock_steady().ms;

    for (size_t i = 0; i < peers_len; i++) {
        serve_peer(peers[i], now_ms);
        if (peers[i]->wire.state == WIRE_OPEN && !peers[i]->is_alone && now_ms - listed_ms > LIST_MS) {
            listed_ms = now_ms;
            ask_peer(peers[i], ASK_LIST, 2, (const char *[]){"CLUSTER", "NODES"});
        }
    }
    drop_peers();
    aim(&keys);
    aim(&groups);
    deletes_turn(&keys, &groups);
}

nfds_t nodes_polled(struct pollfd *fds)
{
    nfds_t len = 0;

    for (size_t i = 0; i < peers_len; i++)
        fds[len++] = wire_polled(&peers[i]->wire);
    fds[len++] = wire_polled(&keys);
    fds[len++] = wire_polled(&groups);
    return len;
}

/* ---- tickets ---- */

void nodes_ask_tickets(void)
{
    asked_before_ms = asked_ms;
    asked_ms = clock_steady().ms;
    for (size_t i = 0; i < peers_len; i++) {
        peers[i]->ticket = 0;
        if (peers[i]->wire.state != WIRE_OPEN)
            continue;
        ask_limit(peers[i]);
        ask_ticket(peers[i]);
    }
}

bool nodes_have_tickets(void)
{
    for (size_t i = 0; i < peers_len; i++) {
        if (peers[i]->wire.state == WIRE_OPEN && peers[i]->asked_len > 0)
            return false;
    }
    return true;
}

void nodes_keep_tickets(void)
{
    for (size_t i = 0; i < peers_len; i++)
        peers[i]->kept = peers[i]->has_other_keys ? 0 : peers[i]->ticket;
}

void nodes_return_tickets(const struct span_read *read)
{
    char ticket[24], from[24], to[24], by[LIMIT_NAME_MAX + 1], system[24];
    const char *words[] = {"CORRAL", "FOLLOWED", limit->name, ticket, "FROM",   from,
                           "TO",     to,         "BY",        by,     "SYSTEM", system};

    snprintf(by, sizeof by, "%.*s:%08x", NODES_ID_MAX, own_id, (uint32_t)source);
    snprintf(system, sizeof system, "%016llx", (unsigned long long)source);
    snprintf(from, sizeof from, "%X/%X", (unsigned)(read->from >> 32), (unsigned)read->from);
    snprintf(to, sizeof to, "%X/%X", (unsigned)(read->to >> 32), (unsigned)read->to);
    for (size_t i = 0; i < peers_len; i++) {
        if (peers[i]->kept == 0 || peers[i]->wire.state != WIRE_OPEN)
            continue;
        snprintf(ticket, sizeof ticket, "%lld", (long long)peers[i]->kept);
        ask_peer(peers[i], RETURN_TICKET, sizeof words / sizeof *words, words);
        peers[i]->kept = 0;
    }
}

const char *nodes_id(void)
{
    return own_id;
}

const struct nodes_others *nodes_others(void)
{
    return &others;
}

void nodes_set_leading(bool leading)
{
    bool begins = leading && !leads;

    leads = leading;
    for (size_t i = 0; begins && i < peers_len; i++) {
        if (peers[i]->wire.state == WIRE_OPEN)
            ask_limit(peers[i]);
    }
}

void nodes_set_source(const char *system)
{
    source = XXH3_64bits_withSeed(system, strlen(system), rule_keys_digest(copies));
    leads = false;
    others = (struct nodes_others){.none = true};
}

/* ---- the start ---- */

/* Returns a node that runs, but gets no tickets from here, or NULL. */
static const struct peer *find_unreachable(void)
{
    for (size_t i = 0; i < peers_len && limit->max_age_ms > 0; i++) {
        if (peers[i]->wire.state != WIRE_OPEN && peers[i]->wire.failed && !peers[i]->is_dead)
            return peers[i];
    }
    return NULL;
}

/* Returns a node at which the limit cannot be set, or NULL. */
static const struct peer *find_unlimited(void)
{
    for (size_t i = 0; i < peers_len; i++) {
        const struct peer *p = peers[i];

        if (p->wire.state == WIRE_OPEN && p->has_other_keys && (p->lacks_limit || p->hides_options))
            return p;
    }
    return NULL;
}

const char *nodes_trouble(void)
{
    static char text[LIMIT_MAX + HOST_LEN + 200];
    const char *refused = deletes_refused();
    const struct peer *p;

    if (refused != NULL)
        snprintf(text, sizeof text, "Keys cannot be deleted: %s", refused);
    else if (keys.state != WIRE_OPEN || groups.state != WIRE_OPEN)
        snprintf(text, sizeof text, "Keys cannot be deleted: no node answers: %s",
                 keys.state != WIRE_OPEN ? keys.why : groups.why);
    else if ((p = find_unreachable()) != NULL)
        snprintf(text, sizeof text, "%s does not answer this command, so it will hide its keys: %s",
                 address_of(p), p->wire.why);
    else if ((p = find_unlimited()) != NULL)
        snprintf(text, sizeof text,
                 "%s has no limit for exactly these keys of %s, and this command cannot set it. Set this "
                 "option: max-age '%s'",
                 address_of(p), limit->name, limit->entry);
    else if (refusal[0] != '\0')
        return refusal;
    else
        return kept_why[0] != '\0' ? kept_why : NULL;
    return text;
}

/* Tries each kind of request with a name that no key has. */
static void check_rights(struct node *node, const struct rule *rule)
{
    char name[512];
    const char *requests[][3] = {{"DEL", name},
                                 {"INVALIDATE", "PREFIX", name},
                                 {"CLUSTER", "NODES"},
                                 {"INFO", "server"},
                                 {"CORRAL", "FOLLOWED", limit->name}};
    unsigned len = limit->max_age_ms > 0 ? 5 : 4;

    snprintf(name, sizeof name, "%.400s corral follow", rule->forms[0].prefixes[0]);
    for (unsigned i = 0; i < len; i++) {
        redisReply *reply = ask_openly(node, requests[i][2] != NULL ? 3 : 2, requests[i]);
        bool refused = reply->type == REDIS_REPLY_ERROR;

        if (refused && strncmp(reply->str, "NOPERM", 6) == 0)
            fprintf(stderr,
                    "corral: The user %s may not use `%s`. It needs `+corral +del +invalidate "
                    "+invalidategroup +cluster|nodes +info ~*`\n",
                    getenv("CORRAL_USER") != NULL ? LOG_STRING(getenv("CORRAL_USER")) : "default",
                    requests[i][0]);
        else if (refused && strstr(reply->str, "nknown ") != NULL)
            fprintf(stderr, "corral: this server is no node of Corral, or too old: %s\n",
                    LOG_STRING(reply->str));
        else if (refused && strncmp(reply->str, "NOAUTH", 6) == 0)
            fprintf(stderr, "corral: %s (give the password with -a)\n", LOG_STRING(reply->str));
        else
            refused = false; /* for example, another node may be away */
        freeReplyObject(reply);
        if (refused)
            exit(1);
    }
}

static void check_kept(struct node *node)
{
    redisReply *reply = ask_openly(node, 4, (const char *[]){"CORRAL", "FOLLOWED", limit->name, "OPTIONS"});
    const char *keep = option_in(reply, "keep");
    bool kept = keep != NULL && rule_keys_are_kept(copies, keep, kept_why);

    freeReplyObject(reply);
    if (kept) {
        fprintf(stderr, "corral: %s\n", kept_why);
        exit(1);
    }
}

/* Ends the program if the database cannot be used. Warns if only another one has keys. */
static void check_db(struct node *node)
{
    char db[16], own[24];
    redisReply *reply;
    const char *other;

    snprintf(db, sizeof db, "%u", copies->db);
    snprintf(own, sizeof own, "\ndb%u:", copies->db);
    if (copies->db != 0)
        freeReplyObject(ask(node, 2, (const char *[]){"SELECT", db}));
    reply = ask_openly(node, 2, (const char *[]){"INFO", "keyspace"});
    if (reply->str != NULL && strstr(reply->str, own) == NULL && (other = strstr(reply->str, "\ndb")) != NULL)
        fprintf(stderr,
                "corral: This command deletes keys in database %u, which is empty. If you mean database %lu, "
                "name it with --db\n",
                copies->db, strtoul(other + 3, NULL, 10));
    freeReplyObject(reply);
}

void nodes_open(struct node *node, const struct rule_keys *rule_keys, const struct limit *wanted,
                const char *id)
{
    redisReply *list;

    copies = rule_keys;
    limit = wanted;
    own_id = id;
    open_link(node);
    for (size_t i = 0; i < copies->len; i++)
        check_rights(node, &copies->rules[i]);
    check_kept(node);
    check_db(node);
    first = *node;
    list = ask_openly(node, 2, (const char *[]){"CLUSTER", "NODES"});
    if (list->type != REDIS_REPLY_ERROR)
        take_list(list->str);
    if (peers_len == 0) /* the node is alone */
        add_peer("", first);
    freeReplyObject(list);
    redisFree(node->link);
    node->link = first.link = NULL;
    keys.db = groups.db = copies->db;
    wire_aim(&keys, &first);
    wire_aim(&groups, &first);
}
