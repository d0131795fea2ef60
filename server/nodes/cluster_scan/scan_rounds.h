/* scan_rounds.h - merges the answers of a round, and chooses the next question; see cluster_scan.h. It sends
 * nothing. */
#ifndef CORRAL_CLUSTER_SCAN_ROUNDS_H
#define CORRAL_CLUSTER_SCAN_ROUNDS_H

#include "server/nodes/cluster_scan/cursor.h"
#include "server/nodes/cluster_scan/scan_questions.h"

enum scan_kind { KIND_SCAN, KIND_KEYS, KIND_COUNT, KIND_DRAW };

enum scan_step {
    STEP_SURVEY, /* can the pass use the latest mark? */
    STEP_MARK,
    STEP_SOURCES, /* which donors have items? */
    STEP_PAGE,
    STEP_EXIST,   /* for the unsure keys of the page */
    STEP_ARRIVAL, /* between the donors and the holders */
    STEP_COUNT,
};

/* The sum of the answers of one round. */
struct tally_of_round {
    uint8_t served[GRANULE_BITMAP];
    unsigned flags;                /* enum answer_flags */
    unsigned claims, donated;      /* numbers of granules */
    uint64_t count, size, largest; /* the last two include keys that are away */
    uint64_t away, guests;
    uint64_t activity;   /* a hash */
    uint64_t drawn_from; /* the number of keys at the nodes that have drawn one */
};

struct rounds {
    enum scan_kind kind;
    enum scan_step step;
    struct cursor cursor;
    uint32_t previous_token, page_end;
    size_t page_keys; /* COUNT */
    uint64_t random;
    bool keeps_count;   /* a script may be unable to handle larger pages */
    bool is_whole;      /* the reply has all remaining keys */
    bool has_page;      /* it has some page already */
    bool may_repeat;    /* `keys` may have duplicates */
    bool recalls;       /* no item is on its way, but the joint node lacks some keys that are away */
    bool is_over;       /* no page is left */
    uint64_t largest;   /* see struct tally_of_round */
    uint64_t quiet;     /* `activity` of the last round if no item was on its way; else 0 */
    uint64_t count;     /* the result of KIND_COUNT */
    struct out keys;    /* the result of the other kinds */
    struct out sources; /* from the last round */
    struct out unsure;
    uint8_t were_served[GRANULE_BITMAP]; /* in the incomplete rounds since the last progress */
    /* Of the present round. They are dropped if it has to be repeated. */
    struct tally_of_round tally;
    struct out new_keys, new_unsure, new_sources;
};

enum round_end {
    ROUND_DONE,
    ROUND_NEXT,     /* it has made progress */
    ROUND_MOVING,   /* ask again when keys have arrived */
    ROUND_UNSERVED, /* ask again when all slots are served */
};

/* Sets all fields of the next question except `asker`, `words` and `pause_ms`. It is valid until the round
 * ends. */
void rounds_ask(struct rounds *r, struct scan_question *q);
void rounds_add(struct rounds *r, const struct scan_answer *a);
/* Call it when all nodes have answered. */
enum round_end rounds_end(struct rounds *r, unsigned granules);
size_t rounds_bytes(const struct rounds *r);
/* Returns true if memory was short, or if the keys exceed the limit of `keys`. */
bool rounds_have_failed(const struct rounds *r);
void rounds_free(struct rounds *r);

#endif
