/* voter_game.h - plays random games with voters and nodes, to test the rules of voter.h and serving_lease.h
 *
 * In the code, a *seat* is a voter, and a *letter* is a message. The nodes of a game compete for a single
 * granule. Messages are lost, come late or arrive twice. Voters restart and forget their grants. Nodes are
 * killed, freeze, and hand the granule over. Clocks run too fast or too slow. Other nodes become voters
 * (cluster/voters/voter_record.h). During all this, clients send requests to all nodes. The game checks two
 * rules: at most one node serves the granule, and no client reads a value that is older than one that was
 * read or acknowledged before.
 *
 * Voters and nodes can also stop as planned. Then they keep their entries and items in files, and use them
 * after the next start. A voter may also have a vote file, of which a crash loses what was not synced. A
 * substitute may run at its address meanwhile (cluster/voters/leases_seeds.c).
 *
 * A node can also have an heir, which keeps a copy of its value (cluster/voters/failover.c). The game checks
 * that no heir serves an old copy. Its rules for copies are those of server/standby: the result of a change
 * is shown only after the heir has deleted its copy, or after the copy has become worthless. A node that has
 * got a gift can tell its heir the lineage before any voter knows it. And the giver can offer its items to
 * another node, which then asks like an heir (cluster/REPLICATION.md).
 *
 * The game uses the real code without changes. To show that the game finds mistakes, it can also plant one:
 * it then falsifies the input of the code or its memory. */
#ifndef CORRAL_TESTS_VOTER_GAME_H
#define CORRAL_TESTS_VOTER_GAME_H

#include "cluster/voters/serving_lease.h"

#define GAME_MISTAKES(X)                                                                                     \
    X(NO_MISTAKE, "")                                                                                        \
    X(NO_MARGIN, "a node counts on a grant for as long as the seat does")                                    \
    X(NO_SILENCE, "a seat answers at once after its start")                                                  \
    X(TOLD_VOUCHES, "a seat vouches for whoever asked it")                                                   \
    X(ANY_MARK, "a seat vouches for who says that he serves, whatever was there since")                      \
    X(BOOT_ONLY, "a mark stands for the start of the seat's process, not for its entry")                     \
    X(TRANSFER_VOUCHES, "a seat vouches for a gift though it did not vouch for the giver")                   \
    X(LONG_VOUCH, "a vouch outlives its grant")                                                              \
    X(KEEPS_ALL, "items are served again after a lapse, whoever vouches")                                    \
    X(LAPSE_UNSEEN, "a late answer prolongs a tenure that had ended unnoticed")                              \
    X(OLD_ANSWERS, "a grant is counted from when the answer came")                                           \
    X(LATE_REPLY, "replies leave after the lease")                                                           \
    X(OTHER_SERVING_LEASE, "replies are judged by a later tenure than that of their requests")               \
    X(SAME_NAMES, "two nodes begin the same lineage")                                                        \
    X(OTHER_LIST, "a voter answers nodes that have an earlier record")                                       \
    X(AT_ONCE, "the voters are replaced without a joint record")                                             \
    X(HURRY, "a joint record is replaced before the leases from before have expired")                        \
    X(NEW_SET, "under a joint record, a majority of the new voters is enough")                               \
    X(OLD_SET, "under a joint record, a majority of the old voters is enough")                               \
    X(BRIDGE_SERVES, "a node says that it serves, although only the previous voters have granted it")        \
    X(OLD_VOUCHES, "what a voter vouched for under earlier records counts for the new voters")               \
    X(ANSWERS_KEPT, "answers that belong to the previous record still count")                                \
    X(RECORD_LOST, "a voter forgets the record when it restarts")                                            \
    X(GIVE_AND_SERVE, "others hear of a gift before the giver has stopped")                                  \
    X(TRANSFER_TWICE, "a gift is taken twice")                                                               \
    X(TRANSFER_TO_LATER, "a gift is taken by a later process than it was for")                               \
    X(ANY_RELEASE, "a release ends also what was granted after it")                                          \
    X(ALL_RELEASED, "a release ends also what was granted before to who had asked late")                     \
    X(SAME_RELEASED, "what was released is asked for again, not its continuation")                           \
    X(RENEW_ANY, "a seat renews without comparing marks")                                                    \
    X(RENAME_TOLD, "a seat vouches for renamed items because the node says that it serves them")             \
    X(RENAME_ANY, "a seat goes on vouching for a node, whatever items it names next")                        \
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
    X(COPIES_OF_ANY, "a voter vouches for copies of items that have another lineage now")                    \
    X(COPIES_UNVOUCHED, "a voter vouches for copies of items for which it does not vouch itself")            \
    X(COPIES_ONE_VOTER, "copies count as worthless when one voter knows the new lineage")                    \
    X(COPIES_SENT, "copies count as worthless as soon as the items have a new lineage")                      \
    X(COPIES_TOLD, "a holder tells the new lineage to an heir that did not delete its copy")                 \
    X(COPIES_LATE, "an heir stores a copy that is older than a change of which it was told")                 \
    X(COPIES_KEPT, "an heir keeps its copy when a new session begins")                                       \
    X(COPIES_SWAPPED, "an heir serves copies of another holder than it has named to the voters")             \
    X(COPIES_TOO_EARLY, "a holder tells the lineage although a change from before its tenure is open")       \
    X(COPIES_LAPSED, "a holder whose lease has ended keeps the lineage for which it has struck out an heir") \
    X(COPIES_OF_DONOR, "a voter vouches for copies from before a gift")                                      \
    X(COPIES_AT_ONCE, "copies with the voter's lineage need not wait for the end of the grant")              \
    X(OFFER_OF_TRANSFER, "a giver offers its items to another node with the lineage of the gift")            \
    X(SERVED_WITHDRAWS, "an heir withdraws a claim under which it has served")                               \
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

enum worker_msg_kind {
    LETTER_QUESTION,
    LETTER_RENEWAL,
    LETTER_WITHDRAWAL,
    LETTER_RELEASE,
    LETTER_ANSWER,
    LETTER_RENEWED,
    LETTER_TRANSFER,
    LETTER_COPY,       /* to the heir: a copy of the value */
    LETTER_DATA_EPOCH, /* to the heir: the lineage of the items */
    LETTER_MANIFEST,   /* to the heir: both, for items that the node does not serve yet */
    LETTER_VOID,       /* to the heir: delete the copy */
    LETTER_VOIDED      /* its answer */
};
struct letter {
    enum worker_msg_kind kind;
    unsigned node, place;
    uint64_t process, list, marks, boot;
    int64_t asked_us;
    struct grant_request question;
    struct grant_reply answer;
    struct data_epoch data_epoch;
    unsigned value;
    uint64_t session; /* of an heir, like the next three */
    uint64_t number;  /* rises with each lineage that is told */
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
    struct {        /* this node's heir */
        unsigned node;
        uint64_t process, session; /* session 0: there is none */
    } standby_node;
    bool copied;      /* some node may have a copy of the value */
    bool open;        /* the value has changed, and some node may still have an older copy */
    uint32_t since;   /* the tenure in which the oldest such change was made */
    bool fenced;      /* that copy is worthless when a majority of the voters knows the present lineage */
    unsigned changes; /* number of changes of which an heir had to be told */
    struct {          /* this node as the heir of another one */
        uint64_t session, number;
        struct data_epoch data_epoch;
        unsigned value, changes;
        uint64_t named; /* the session of the copies with which this node has asked the voters */
    } copy;
    struct { /* the items that this node gave away last, with the lineage that they had here */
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
    unsigned nodes, voters; /* `seats` is the number of voters in the first record */
    struct voter_sets record[GAME_RECORDS];
    bool by_address;      /* any process at the address of a first voter may vote under record 0 */
    unsigned last_record; /* the latest one that was chosen */
    struct game_node node[GAME_NODES_MAX];
    struct game_place place[GAME_PLACES];
    struct letter letter[GAME_LETTERS_MAX]; /* messages that will arrive late */
    unsigned letters;
    unsigned written, acknowledged;
    uint64_t sessions, manifests;
    unsigned taken_over;  /* how often an heir has served its copy */
    unsigned operations;  /* number of reads and writes that were answered by a serving node */
    unsigned late, lost;  /* in percent of all messages */
    unsigned renewals;    /* in percent of the questions that could be renewals */
    unsigned quick_syncs; /* in percent of the answers that change a vote file */
    const char *broken;
    /* Settings of this game. */
    unsigned steps, weight[GAME_MOVES], weights, writes, actor, restless;
};

/* Prepares a game. The number determines everything that happens. If `nodes` or `seats` is 0, it also
 * determines how many there are. */
void game_start(struct game *, uint64_t number, enum game_mistake, unsigned nodes, unsigned voters);
/* Plays the game. Returns the broken rule, or NULL if all is well. */
const char *game_play(struct game *);

/* ---- single moves, for tests that need a certain order of events ---- */
void game_asks(struct game *, unsigned node, unsigned voter);
void game_gives(struct game *, unsigned node, unsigned to);
void game_releases(struct game *, unsigned node);
/* An heir gives up its claim. */
void game_withdraws(struct game *, unsigned node);
void game_renames(struct game *, unsigned node); /* only if the node serves */
void game_writes(struct game *, unsigned node);  /* only if the node serves; the write is acknowledged */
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
/* These are about heirs. A node gets another one as its heir, sends it a copy, and tells it the lineage. It
 * has the copy deleted, or makes it worthless. The heir asks the voters for the granule. */
void game_takes_standby(struct game *, unsigned node, unsigned standby_node);
void game_copies(struct game *, unsigned node);
void game_tells_data_epoch(struct game *, unsigned node);
void game_voids(struct game *, unsigned node);
void game_fences(struct game *, unsigned node);
void game_takes_over(struct game *, unsigned node);
/* The next owner asks the voters with the items that the node has given away. */
void game_offers(struct game *, unsigned node, unsigned owner);
void game_passes(struct game *, int64_t us);
/* Checks the two rules. */
void game_judges(struct game *);

#endif
