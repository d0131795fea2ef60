/* origin_rules.h - parses the option `origin`, which says which keys belong to which origin.
 * origin [db:<number>] <glob> <url> [ttl s] [timeout ms] [in-flight n] [retries n]
 *   [negative-ttl s] [grace ms] [write through|behind|off] [guard key]
 * The option can contain several rules, with or without a ';' between them. The first rule whose glob matches
 * a key is used. */
#ifndef CORRAL_ORIGIN_RULES_H
#define CORRAL_ORIGIN_RULES_H

#include "protocol/bytes.h"

enum { ORIGIN_RULES_MAX = 16 };

enum origin_kind { ORIGIN_RESP, ORIGIN_HTTP };
enum origin_write { ORIGIN_WRITE_OFF, ORIGIN_WRITE_THROUGH, ORIGIN_WRITE_BEHIND };

struct origin_rule {
    const char *glob, *url; /* as the user has written them */
    const char *shown;      /* the URL without its password, for logs and INFO */
    int for_db;             /* the database of this node whose keys have the origin; -1: all */
    enum origin_kind kind;
    const char *host; /* RESP over TCP: name or address; NULL: uses the Unix socket `path` */
    int port;
    const char *path;
    const char *user;     /* RESP: NULL means the default user */
    const char *password; /* RESP: NULL means that there is none */
    int db;               /* RESP */
    bool encrypted;       /* RESP: uses TLS */
    int ttl_s;            /* of loaded values; 0: they do not expire */
    int timeout_ms;       /* for each try */
    int in_flight;
    int retries;
    int negative_ttl_s; /* how long to remember that a key is missing; 0: not at all */
    int grace_ms;
    enum origin_write write;
    const char *guard; /* the key of a Bloom filter with the keys that the origin has; NULL: none */
};

struct origin_rules {
    unsigned len;
    struct origin_rule rules[ORIGIN_RULES_MAX];
    char *text; /* memory for all strings */
};

/* Returns NULL on failure; `err` then contains the reason. An empty text has no rules. */
struct origin_rules *origin_rules_new(const char *text, char *err, size_t err_len);
void origin_rules_free(struct origin_rules **rules);
/* Copies a single rule and its strings. Returns NULL if memory is short. */
struct origin_rules *origin_rules_of(const struct origin_rule *rule);

/* Returns true if both rules have the same effect. */
bool origin_rule_equals(const struct origin_rule *a, const struct origin_rule *b);

#endif
