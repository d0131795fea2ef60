/* scan_questions.h - the questions of a cluster scan and their answers: translates between bytes and structs.
 * Pure.
 *
 * A question is the request  SCAN PART head pattern type list,  and its answer is an array of the bulk
 * strings  head sources moves keys unsure.  The fields of each head are in the order of its struct, and
 * little-endian. Keys are in the form of protocol/key_names.h. */
#ifndef CORRAL_CLUSTER_SCAN_QUESTIONS_H
#define CORRAL_CLUSTER_SCAN_QUESTIONS_H

#include "cluster/node_id.h"
#include "cluster/placement.h"
#include "protocol/request.h"
#include "server/command/scan/scan_words.h"

enum { POSITION_BITS = 22, POSITION_END = 1 << POSITION_BITS }; /* of the order of a scan */
enum { GRANULE_BITMAP = GRANULES_DEFAULT / 8 };

/* Each answer has the state of the node. The topic says what the node does besides. */
enum scan_topic {
    TOPIC_STATE,
    TOPIC_MARK,    /* sets a mark with the token */
    TOPIC_DONATED, /* `list` has sources. A page of the items that these have yet to give is `unsure` */
    TOPIC_HELD,    /* a page of the selected granules is in `keys`, or in `unsure` if they are away */
    TOPIC_EXIST,   /* `list` has keys, and `keys` has one enum scan_verdict for each */
    TOPIC_DRAW,    /* `keys` has a random key, if there is one */
    TOPICS_END
};

enum scan_verdict { VERDICT_NOT_MINE, VERDICT_ABSENT, VERDICT_PRESENT };

enum question_flags {
    QUESTION_REPEATS = 1, /* selects only the granules that were gained during the previous pass */
    QUESTION_BLOCKS = 2,  /* the asking node runs a script or transaction, so it answers no move now */
    QUESTION_DONATED = 4, /* for TOPIC_EXIST: donors have these keys */
    QUESTION_ANY_NAME = 8,
    QUESTION_ANY_TYPE = 16,
    QUESTION_RECALLS = 32, /* the node asks for all its keys that are away */
};

struct scan_question {
    uint8_t topic, flags;
    uint16_t pause_ms;              /* see move_pause() */
    uint32_t token, previous_token; /* see handover/gains.h */
    uint32_t from, to;              /* the page */
    struct node_id asker;
    struct scan_words words;
    struct slice list;
};

enum answer_flags {
    ANSWER_RECOVERS = 1,  /* after a failover, some of its keys are still in a replica */
    ANSWER_GAINED = 2,    /* it has gained granules since the mark */
    ANSWER_MOVING = 4,    /* items may be on their way to it */
    ANSWER_SHARES = 8,    /* it has items of other nodes' granules, or they have some of its own */
    ANSWER_OUTDATED = 16, /* `count` includes items that are about to be swept */
    ANSWER_RACED = 32,    /* a key has come home while the page was listed, and may be missing */
    ANSWER_PULLS = 64,    /* it pulls items from some donor */
    ANSWER_OFFERS = 128, /* it serves no granule, but `count` includes items of granules that it has served */
};

/* A donor, and the selected granules that a node still pulls from it. */
struct scan_source {
    struct node_id donor;
    uint8_t granules[GRANULE_BITMAP];
};

struct scan_answer {
    uint8_t flags;
    uint16_t donated;           /* for TOPIC_DONATED: the number of granules in its sources */
    uint64_t count, away;       /* of its keys in the store, and of those at the joint node */
    uint64_t guests;            /* how many keys of other homes have arrived */
    uint64_t process, activity; /* see move_activity() */
    uint8_t served[GRANULE_BITMAP];
    struct slice sources; /* struct scan_source */
    struct slice moves;   /* with QUESTION_BLOCKS: 8 bytes for each move that waits for the asking node */
    struct slice keys, unsure;
};

static inline bool bitmap_has(const uint8_t bitmap[GRANULE_BITMAP], unsigned granule)
{
    return bitmap[granule / 8] >> granule % 8 & 1;
}

static inline void bitmap_add(uint8_t bitmap[GRANULE_BITMAP], unsigned granule)
{
    bitmap[granule / 8] |= (uint8_t)(1U << granule % 8);
}

unsigned bitmap_count(const uint8_t bitmap[GRANULE_BITMAP]);

enum { QUESTION_WORDS = 6, QUESTION_HEAD = 20 + sizeof(struct node_id) };
/* The words point into `head` and into the slices of the question. */
void scan_question_put(const struct scan_question *q, uint8_t head[QUESTION_HEAD],
                       struct slice words[QUESTION_WORDS]);
void scan_answer_put(const struct scan_answer *a, struct out *out);
/* These three return false if the bytes are malformed. The slices point into them. */
bool scan_question_read(const struct request *rq, struct scan_question *q);
bool scan_answer_read(struct slice reply, struct scan_answer *a);
bool scan_source_cut(struct slice *sources, struct scan_source *source);

#endif
