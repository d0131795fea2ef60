/* voter_game.h - plays random games with voters and nodes, to test the rules of voter.h and serving_lease.h
 *
 * The nodes of a game compete for a single granule. Messages (`struct letter`) are lost, come late or arrive
 * twice. Voters restart and forget their grants. Nodes are killed, freeze, and transfer the granule. Clocks
 * run too fast or too slow. Other nodes become voters (cluster/voters/voter_record.h). During all this,
 * clients send requests to all nodes. The game checks two rules: at most one node serves the granule, and no
 * client reads a value that is older than one that was read or acknowledged before.
 *
 * Voters and nodes can also stop as planned. Then they keep their entries and items in files, and use them
 * after the next start. A voter may also have a vote file, of which a crash loses what was not synced. A
 * substitute may run at its address meanwhile (cluster/voters/leases_seeds.c).
 *
 * A node can also have a standby, which keeps a copy of its value (cluster/granule/failover.c). The game
 * checks that no standby serves a stale copy. It follows the rules of server/nodes/standby: clients see a
 * change only after the standby has deleted its copy, or has been fenced. The recipient of a transfer can
 * send the data epoch to its standby before any voter knows it. And the donor can offer its items to another
 * node, which then claims the granule like a standby (cluster/REPLICATION.md).
 *
 * The game uses the real code without changes. To show that the game finds mistakes, it can also plant one:
 * it then falsifies the input of the code or its memory. */
#ifndef CORRAL_TESTS_VOTER_GAME_H
#define CORRAL_TESTS_VOTER_GAME_H

#include "cluster/granule/serving_lease.h"

#define GAME_MISTAKES(X)                                                                                     \
    X(NO_MISTAKE, "")                                                                                        \
    X(NO_MARGIN, "a node relies on a grant for as long as the voter keeps it")                               \
    X(NO_SILENCE, "a voter answers at once after its start")                                                 \
    X(TOLD_VOUCHES, "a voter vouches for any node that asks")                                                \
    X(ANY_MARK, "a voter vouches for any node that says it serves, whatever happened since")                 \
    X(BOOT_ONLY, "a mark identifies the voter's process, not its entry")                                     \
    X(TRANSFER_VOUCHES, "a voter vouches for a transfer although it did not vouch for the donor")            \
    X(LONG_VOUCH, "a vouch outlives its grant")                                                              \
    X(KEEPS_ALL, "items are served again after a lapse, whoever vouches")                                    \
    X(LAPSE_UNSEEN, "a late answer extends a serving lease that had expired unnoticed")                      \
    X(OLD_ANSWERS, "a grant is counted from when the answer came")                                           \
    X(LATE_REPLY, "replies leave after the lease")                                                           \
    X(OTHER_SERVING_LEASE, "a reply is checked against a later serving lease than its request")              \
    X(SAME_NAMES, "two nodes begin the same data epoch")                                                     \
    X(OTHER_LIST, "a voter answers nodes that have an earlier record")                                       \
    X(AT_ONCE, "the voters are replaced without a joint record")                                             \
    X(HURRY, "a joint record is replaced before the leases from before have expired")                        \
    X(NEW_SET, "under a joint record, a majority of the new voters is enough")                               \
    X(OLD_SET, "under a joint record, a majority of the old voters is enough")                               \
    X(BRIDGE_SERVES, "a node says that it serves, although only the previous voters have granted it")        \
    X(OLD_VOUCHES, "what a voter vouched for under earlier records counts for the new voters")               \
    X(ANSWERS_KEPT, "answers that belong to the previous record still count")                                \
    X(RECORD_LOST, "a voter forgets the record when it restarts")                                            \
    X(GIVE_AND_SERVE, "other nodes learn of a transfer before the donor has stopped serving")                \
    X(TRANSFER_TWICE, "a transfer is accepted twice")                                                        \
    X(TRANSFER_TO_LATER, "a transfer is accepted by a later process than it was meant for")                  \
    X(ANY_RELEASE, "a release ends also what was granted after it")                                          \
    X(ALL_RELEASED, "a release ends also what was granted before to who had asked late")                     \
    X(SAME_RELEASED, "what was released is asked for again, not its continuation")                           \
    X(RENEW_ANY, "a voter renews without comparing marks")                                                   \
    X(RENAME_TOLD, "a voter vouches for a raised data epoch because the node says that it serves")           \
    X(RENAME_ANY, "a voter goes on vouching for a node, whatever items it names next")                       \
    X(RENAME_MARKS, "a node that begins with other items names the marks of the old ones")                   \
    X(FILE_TWICE, "a voter that crashes uses the entries from its last planned stop again")                  \
    X(FILE_OF_OTHER, "a voter uses the file of another one")                                                 \
    X(FILE_VOUCHES, "a voter with a file vouches for all items that come from files")                        \
    X(FILE_AT_ONCE, "a voter with a file answers at once after its start")                                   \
    X(VOTES_UNSYNCED, "a voter sends a grant before its vote file has it")                                   \
    X(VOTES_OUTDATED, "a voter uses its vote file although it has run without the file since")               \
    X(VOTES_OF_ANY_RECORD, "a voter uses votes from any earlier record of voters")                           \
    X(VOTES_BY_ADDRESS, "a voter uses votes that it has written while voters were known by address")         \
    X(VOTES_TOO_EARLY, "a voter uses votes that it has written while another one still had record 0")        \
    X(ITEMS_TOO_OLD, "a node serves after it has saved its items")                                           \
    X(COPIES_OF_ANY, "a voter vouches for copies of items that have another data epoch now")                 \
    X(COPIES_UNVOUCHED, "a voter vouches for copies of items for which it does not vouch itself")            \
    X(COPIES_ONE_VOTER, "a fence counts as complete when one voter knows the new data epoch")                \
    X(COPIES_SENT, "a fence counts as complete as soon as the holder has raised the data epoch")             \
    X(COPIES_TOLD, "a holder sends the new data epoch to a standby that did not delete its copy")            \
    X(COPIES_LATE, "a standby stores a copy that is older than a change that it knows of")                   \
    X(COPIES_KEPT, "a standby keeps its copy when a new session begins")                                     \
    X(COPIES_SWAPPED, "a standby serves copies of another holder than it has named to the voters")           \
    X(COPIES_TOO_EARLY, "a holder sends the data epoch while a change under an earlier lease is open")       \
    X(COPIES_LAPSED, "a holder without a lease keeps its data epoch when it fences a standby")               \
    X(COPIES_OF_DONOR, "a voter vouches for copies from before a transfer")                                  \
    X(COPIES_AT_ONCE, "copies with the voter's data epoch need not wait for the end of the grant")           \
    X(OFFER_OF_TRANSFER, "a donor offers its items to another node with the recipient's data epoch")         \
    X(SERVED_WITHDRAWS, "a standby withdraws a claim under which it has served")                             \
    X(ANY_WITHDRAWAL, "a withdrawal also undoes a later claim")                                              \
    X(COPIES_FORGOTTEN, "a holder forgets about the copy when its lease has ended")

enum game_mistake {
#define X(name, text) name,
    GAME_MISTAKES(X)
#undef X
        GAME_MISTAKE_COUNT
};

enum {
    GAME_LEASE_US = 10000,
    GAME_NODES_MAX = 4,
    GAME_PLACES = VOTER_SET_MAX + 1, /* the nodes that can be voters */
    GAME_RECORDS = 32,
    GAME_LETTERS_MAX = 12,
    GAME_HOLD_US = 3 * GAME_LEASE_US, /* see voter_recall() */
    GAME_MOVES = 13
};

enum letter_kind {
    LETTER_QUESTION,
    LETTER_RENEWAL,
    LETTER_WITHDRAWAL,
    LETTER_RELEASE,
    LETTER_ANSWER,
    LETTER_RENEWED,
    LETTER_TRANSFER,
    LETTER_COPY,       /* to the standby: a copy of the value */
    LETTER_DATA_EPOCH, /* to the standby: the data epoch of the items */
    LETTER_MANIFEST,   /* to the standby: both, for items that the node does not serve yet */
    LETTER_VOID,       /* to the standby: delete the copy */
    LETTER_VOIDED      /* its answer */
};
struct letter {
    enum letter_kind kind;
    unsigned node, place;
    uint64_t process, list, marks, boot;
    int64_t asked_us;
    struct grant_request question;
    struct grant_reply answer;
    struct data_epoch data_epoch;
    unsigned value;
    uint64_t session; /* of a standby, like the next three */
    uint64_t number;  /* rises each time a data epoch is sent */
    unsigned changes, from;
};

struct game_clock {
    int64_t offset_us, drift_ppm;
};

struct game_node {
    struct game_clock clock;
    struct serving_lease_terms terms;
    struct serving_lease serving_lease;
    uint64_t list;
    unsigned value; /* 0: a miss. Each write stores a higher number. */
    bool serves_on; /* used only for the mistake GIVE_AND_SERVE */
    struct {        /* this node's standby */
        unsigned node;
        uint64_t process, session; /* session 0: there is none */
    } standby_node;
    bool copied;      /* some node may have a copy of the value */
    bool open;        /* the value has changed, and some node may still have an older copy */
    uint32_t since;   /* the serving lease under which the oldest such change was made */
    bool fenced;      /* that copy cannot be promoted once a quorum knows the current data epoch */
    unsigned changes; /* number of changes that had to be sent to a standby */
    struct {          /* this node as the standby of another one */
        uint64_t session, number;
        struct data_epoch data_epoch;
        unsigned value, changes;
        uint64_t named; /* the session of the copies with which this node has asked the voters */
    } copy;
    struct { /* the items that this node transferred last, with the data epoch that they had here */
        struct data_epoch data_epoch;
        unsigned value;
    } given;
    uint64_t boot[GAME_PLACES]; /* the starts of the voters that this node knows about */
    struct {                    /* a request that was executed, but not answered yet */
        bool waits, writes;
        unsigned value, acknowledged; /* value of g->acknowledged when the request arrived */
        uint32_t serving_lease;
    } request;
};

struct game_votes {
    bool is_valid;
    struct vote vote;
    uint64_t list, change;
};

struct game_place {
    struct game_clock clock;
    struct voter_state voter;
    struct grant_entry entry;
    uint64_t boot;
    int64_t adopted_us; /* when it got its present record, or its last start; on its clock */
    struct voter_kept file;
    uint64_t file_list;
    struct game_votes synced, written; /* its vote file on the disk, and in the page cache */
    bool is_syncing;
    bool is_substitute;       /* the files are those of the absent voter */
    uint64_t absent_list;     /* and this is its record */
    struct letter deferred;   /* a grant that waits for a sync */
    uint64_t deferred_change; /* 0: none does */
};

struct game {
    uint64_t rng;
    enum game_mistake mistake;
    bool trace;
    int64_t now_us;
    unsigned nodes, voters; /* `voters` is the number of voters in the first record */
    struct voter_sets record[GAME_RECORDS];
    bool by_address;      /* any process at the address of a first voter may vote under record 0 */
    unsigned last_record; /* the latest one that was chosen */
    struct game_node node[GAME_NODES_MAX];
    struct game_place place[GAME_PLACES];
    struct letter letter[GAME_LETTERS_MAX]; /* messages that will arrive late */
    unsigned letters;
    unsigned written, acknowledged;
    uint64_t sessions, manifests;
    unsigned taken_over;  /* how often a standby has served its copy */
    unsigned operations;  /* number of reads and writes that were answered by a serving node */
    unsigned late, lost;  /* in percent of all messages */
    unsigned renewals;    /* in percent of the questions that could be renewals */
    unsigned quick_syncs; /* in percent of the answers that change a vote file */
    const char *broken;
    /* Settings of this game. */
    unsigned steps, weight[GAME_MOVES], weights, writes, actor, restless;
};

/* Prepares a game. The number determines everything that happens. If `nodes` or `voters` is 0, it also
 * determines how many there are. */
void game_start(struct game *, uint64_t number, enum game_mistake, unsigned nodes, unsigned voters);
/* Plays the game. Returns the broken rule, or NULL if all is well. */
const char *game_play(struct game *);

/* ---- single moves, for tests that need a certain order of events ---- */
void game_asks(struct game *, unsigned node, unsigned voter);
void game_gives(struct game *, unsigned node, unsigned to);
void game_releases(struct game *, unsigned node);
/* A standby gives up its claim. */
void game_withdraws(struct game *, unsigned node);
void game_raises_epoch(struct game *, unsigned node); /* only if the node serves */
void game_writes(struct game *, unsigned node);       /* only if the node serves; the write is acknowledged */
void game_requests(struct game *, unsigned node, bool writes);
void game_replies(struct game *, unsigned node);
/* The next process has no vote file, for example because its version is older. */
void game_restarts_voter(struct game *, unsigned voter);
/* Writes and syncs the vote file. The voter has one from then on. */
void game_syncs_votes(struct game *, unsigned voter);
/* The voter crashes, and a process without files runs at its address. */
void game_substitutes(struct game *, unsigned voter);
/* The next process uses the vote file. It replaces a substitute, too. */
void game_crashes_voter(struct game *, unsigned voter, bool loses_power);
void game_restarts_node(struct game *, unsigned node);
/* These stop as planned, and start again with their files. */
void game_resumes_voter(struct game *, unsigned voter);
void game_resumes_node(struct game *, unsigned node);
/* Chooses the next record: from a joint one to its new set, otherwise to these voters. Returns false if this
 * is not allowed yet. */
bool game_chooses(struct game *, uint32_t now);
void game_voter_gets(struct game *, unsigned voter, unsigned record);
void game_node_gets(struct game *, unsigned node, unsigned record);
/* Delivers one of the late messages. If `again` is true, it may arrive once more. */
void game_delivers(struct game *, unsigned letter, bool again);
/* Replication. A node gets another one as its standby, and sends it a copy and the data epoch. It tells the
 * standby to delete the copy, or fences it. The standby asks the voters for the granule. */
void game_takes_standby(struct game *, unsigned node, unsigned standby_node);
void game_copies(struct game *, unsigned node);
void game_tells_data_epoch(struct game *, unsigned node);
void game_voids(struct game *, unsigned node);
void game_fences(struct game *, unsigned node);
void game_takes_over(struct game *, unsigned node);
/* The next owner asks the voters with the items that the node has transferred. */
void game_offers(struct game *, unsigned node, unsigned owner);
void game_passes(struct game *, int64_t us);
/* Checks the two rules. */
void game_judges(struct game *);

#endif
