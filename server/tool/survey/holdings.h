/* holdings.h - what the nodes of a cluster hold at one moment, and how much room they have.
 *
 * *Unevictable* keys are those that a node never evicts: kept ones, all keys with noeviction, and those
 * without a TTL with a volatile- policy. Messages call all of them kept. */
#ifndef CORRAL_TOOL_HOLDINGS_H
#define CORRAL_TOOL_HOLDINGS_H

#include "server/tool/node_list.h"

struct holding {
    const struct listed_member *member;
    bool known; /* false: the node has failed or does not answer, and all other fields are 0 */
    char run_id[ID_LEN + 1];
    double live, capacity;                /* bytes of all items, and how many fit */
    double unpacked;                      /* how many times larger its items are when they are sent */
    double unevictable, unevictable_keys; /* bytes and number, including second copies */
    double kept, kept_max;                /* bytes that count for keep-memory, and this limit */
    bool in_cluster, has_copies;          /* has_copies: the option standby is on */
    bool misses_members;                  /* it believes that some node has failed, which may have keys */
    bool has_options;                     /* the next three fields are known */
    double handover_rate, drain_timeout_s;
    bool drain_extends;            /* the timeout begins again whenever keys move */
    double pulls_given_up;         /* counter: granules whose donor went too early. -1 for 0.4.0 */
    bool appends;                  /* appendonly has all its unevictable keys */
    bool saves;                    /* it has a save-file, and writes it if no node takes its keys */
    double lost, emptied, expired; /* counters: keys lost on their way, granules taken without keys */
};

struct holdings {
    struct holding *all; /* in the order of the members */
    size_t len;
};

/* Asks all members, which must stay valid. The caller frees `all`. */
struct holdings holdings_ask(const struct listed_members *members, const char *password);
/* `member` must be one of those that were asked. */
const struct holding *holding_of(const struct holdings *holdings, const struct listed_member *member);

#endif
