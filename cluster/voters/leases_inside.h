/* leases_inside.h - internal structs and functions that voters/ and granule/ share */
#ifndef CORRAL_LEASES_INSIDE_H
#define CORRAL_LEASES_INSIDE_H

#include "cluster/cluster_inside.h"
#include "cluster/standby_placement.h"
#include "cluster/voters/grant_message.h"
#include "cluster/voters/history_id.h"
#include "cluster/voters/voters_heard.h"
#include "cluster/voters/voter_message.h"

/* A change of the voters that this node leads, or may have to lead; see leases_lead.c. */
struct leading {
    bool active;
    struct proposal proposal;
    /* This node only asks which change a former leader has begun: `begun`, if its number is not 0. `told` are
     * the voters that have answered. It asks at the time `search_us`; NEVER_US: all have answered. */
    bool searches;
    uint32_t told;
    struct voters_record begun;
    int64_t search_us;
    struct ballot highest;       /* the highest ballot that this node has heard of */
    int64_t look_us, repeat_us;  /* times of the next look at the voters, and of the next questions */
    int64_t until_us;            /* then this node gives the proposal up */
    int64_t gone_us[VOTERS_MAX]; /* for each voter: since when it is missing; 0: it is there */
    int64_t many_us; /* since when enough nodes are ready to join a single voter; 0: they are not */
    int64_t calm_us; /* since when no failover is pending; NEVER_US: one may be; 0: none ever was */
    uint32_t polled; /* number of nodes that were asked in this turn */
};

/* An answer that waits until the vote file has its entry. */
struct deferred_grant {
    uint64_t change;   /* of the entry; 0: nothing waits */
    struct address to; /* port 0: this node */
    uint64_t asker;
    int64_t asked_us;
    struct grant_item item;
};

/* See leases_sync.c. */
struct vote_sync {
    enum vote_task task; /* the one that runs */
    uint64_t change;     /* the last change that it writes */
    bool protects_keys;  /* see cluster_vote_task() */
    bool was_valid;      /* the file was read or synced, and not removed since */
    bool votes_count;    /* see rule (5) */
    bool has_failed;     /* the last write */
    /* Since when grants wait, and since when tasks run, without a successful task. 0: they do not. */
    int64_t blocked_us, busy_us;
    int64_t retry_us, again_us;      /* see RETRY_US and AGAIN_US */
    struct deferred_grant *deferred; /* for each granule */
};

/* As which of the voters in cluster-seeds this node has made the entries that it has read from a save-file.
 */
struct recalled_place {
    bool is_unchecked;
    unsigned place;
};

/* The last time without a quorum; see leases_wait.c. */
struct quorum_outage {
    bool had_quorum;  /* since the start, or since the voters were declared lost */
    int64_t until_us; /* 0: there was none */
};

struct leases {
    struct voters_record record; /* the voters; for record 0, see leases_record() */
    uint64_t list, first_list;   /* hashes of this record, and of the voters in cluster-seeds */
    /* What the state file should contain. `saves` is the number of times that it has changed, and `saved` the
     * last of these changes that was written. */
    struct voters_memory memory;
    uint64_t saves, saved;
    enum cluster_disk disk;
    bool took_majority, may_have_taken_majority; /* see the functions of cluster.h with these names */
    struct leading leading;
    struct voter_state voter;
    struct grant_entry *entries;
    int64_t voted_us;      /* when this voter got its present record, or when it was started */
    uint64_t voted_record; /* the number of that record */
    struct vote_sync sync;
    struct recalled_place recalled;
    bool is_admitted;        /* it may vote under record 0; see leases_bootstrap.c */
    int64_t seeds_asked_us;  /* while it is not */
    int64_t merges_until_us; /* see history_own_seeds() */
    /* See leases_merge.c. */
    bool is_attached;
    bool has_peers, had_items; /* whether other nodes live, and whether this one had items when they came */
    bool awaits_record;        /* it has given way, and must not vote alone again */
    /* The rest is used only if this node is strict. */
    struct serving_lease_terms terms;
    bool is_outsider; /* the record is joint, and this node is not among the old voters */
    /* True if this node serves only what the voters allow. Until all nodes are strict, this node asks the
     * voters, but serves without their permission. */
    bool bound;
    bool unclear; /* the seeds do not say which nodes are the voters, for one of the next two reasons */
    uint32_t ambiguous_seeds; /* see cluster_set_ambiguous_seeds() */
    bool has_indirect_seed;   /* a node has answered at a seed that is not its own address */
    bool alone;               /* there has never been another node */
    bool first; /* this node was alone, and other nodes get no keys from it before it needs leases */
    bool has_heard_quorum;
    struct quorum_outage outage;
    int64_t outsider_asked_us;       /* the last question of a node that is not in the view */
    bool has_quorum;                 /* in this round; see wait_note_quorum() */
    int64_t until_us[GRANULES_MAX];  /* for each granule; see the hook `leased` */
    uint32_t items_id[GRANULES_MAX]; /* the values that were published last */
    bool will_save;                  /* this node has left, and its items will be saved; see leases_save.c */
    int64_t started_us;
    int64_t rest_since_us, rest_asked_us; /* for a node that stops */
    int64_t whole_us;              /* for leases_wait_for_items(): since when all granules have been served */
    struct cluster_kept *kept;     /* what this voter has read from the save-file, until it starts */
    bool has_standbys;             /* the option standby is on */
    bool keeps_keys;               /* see cluster_set_keeps_keys() */
    struct node_process succeeded; /* the last dead node of which this one has taken over a granule */
    int64_t succeeded_us;
    unsigned awaited;          /* see cluster_awaited_granules() */
    struct grant_item *offers; /* room for those of one round */
    const struct node_id *offers_to[GRANULES_MAX];
    bool must_raise_epochs; /* cluster_raise_epochs() was called, and failover_raise_epochs() has not done it
                               yet */
    int64_t raise_us;       /* when it was called */
    int64_t expiry_us;      /* for cluster_transfer_to_self(): no lease lasts longer; 0: no limit */
    bool needs_replica, defers_fence; /* see cluster_set_replication() */
    struct voter_heard heard[VOTERS_MAX];
    bool ask_all[VOTERS_MAX];     /* this voter's marks differ, so all granules need a new question */
    int64_t other_us[VOTERS_MAX]; /* when the voter last reported another list of voters; 0: never */
    /* Time of the next round of questions; end of the first lease that expires. */
    int64_t round_us, end_us;
    unsigned rounds; /* number of rounds so far */
    /* Until when each voter vouches for the whole manifest. Most answers and all changes outdate this. */
    int64_t vouches_until_us[VOTERS_MAX];
    bool knows_vouches;
};

/* Returns true if this node asks for leases, because it is strict and there are voters. */
static inline bool leases_are_used(const struct cluster *c)
{
    return c->leases != NULL && c->options.strict;
}

/* ---- leases.c ---- */
/* Starts the next round of questions at once. */
void leases_now(struct cluster *);
/* Checks all leases, reports those that have begun, and stops serving granules whose lease has ended. */
void leases_look(struct cluster *);
/* Returns true if this node serves the granule, and a majority of the voters vouches for its items under
 * their present data epoch. */
bool leases_vouched(const struct cluster *, unsigned granule);
/* Asks the voters for the granule with a new data epoch and without items. */
void leases_begin_empty(struct cluster *, unsigned granule);

/* ---- voters_report.c ---- */
void vouches_check(const struct cluster *);

/* ---- leases_loss.c ---- */
/* If this node serves the granule with the items that it now asks for, that is a loss. */
void loss_expect(struct cluster *, unsigned granule);
/* Reports such a loss if the lease has begun. */
void loss_confirm(struct cluster *, unsigned granule);

/* ---- binding.c ---- */
/* What the other living nodes have reported about their use of leases. */
struct leases_others {
    unsigned without;   /* number of nodes that serve without leases */
    struct node_id one; /* one of these nodes */
    bool free;          /* some nodes ask for leases, but do not need them yet */
};
struct leases_others leases_others(const struct cluster *);
/* If this node was started alone and still serves without leases, it needs them from now on. */
void leases_bind_first(struct cluster *);

/* ---- leases_voters.c: which nodes are the voters ---- */
/* Returns the living node that is this voter, or NULL. */
const struct record *leases_who_has(const struct cluster *, unsigned voter);
struct address leases_voter_at(const struct cluster *, unsigned voter);
bool leases_voter_is_self(const struct cluster *, unsigned voter);
/* Returns the voter that has sent a message, or the number of voters if it was none. */
unsigned leases_voter_of(const struct cluster *, const struct message_sender *);
/* Returns the present record. For record 0, it has the ids of the nodes that live at the addresses. */
struct voters_record leases_record(const struct cluster *);
/* Uses this record and this history from now on, if the record replaces the present one. */
void leases_adopt(struct cluster *, const struct voters_record *, uint64_t history, enum voters_cause);
/* Forgets the history and the votes under record 0, because `unclear` has changed its list. */
void leases_restart_record_0(struct cluster *);
/* Drops all leases and votes, and continues like a node without a state file. */
void leases_forget_voters(struct cluster *);
/* Numbers this record as the successor of voters that are lost, and tells all nodes. They drop their items.
 */
void leases_replace_lost(struct cluster *, struct voters_record *);
/* Called at the start: uses what this node remembers. */
void leases_recall(struct cluster *);
/* Writes l->memory to the disk. */
void leases_remember(struct cluster *);
/* Returns true if this node is a voter by its own record. */
bool leases_is_voter(const struct cluster *);

/* ---- leases_seeds.c: the voters and the first seeds ---- */
/* Returns which of the first seeds has this address. If none is known to have it, returns their number. */
unsigned seeds_find(const struct cluster *, const struct address *);
bool seeds_include(const struct cluster *, const struct address *);
/* Returns true if all living nodes have said that they have the same first seeds as this one. */
bool seeds_are_common(const struct cluster *);
/* Returns true if the first voters are about to choose a record that names them by their ids. */
bool seeds_need_record(const struct cluster *);
/* Notes which voter is at each of the first seeds. Returns true if the state file has to be written. */
bool seeds_note_voters(struct cluster *);
/* Returns true if this node has started without a record, or as a voter at one of the first seeds. */
bool seeds_may_substitute(const struct cluster *);
bool seeds_have_substitute(const struct cluster *, unsigned voter);
/* Replaces the voters if a majority of them has substitutes. */
void seeds_recover(struct cluster *);

/* ---- leases_bootstrap.c: this node has no state ---- */
void bootstrap_recall(struct cluster *);
/* Returns false if this voter must not answer a question yet. Call it only when its silence is over. */
bool bootstrap_lets_vote(struct cluster *);
void bootstrap_on_advert(struct cluster *);
/* Nodes that are not strict have no timer, so they ask the other seeds only when they should vote. */
void bootstrap_on_question(struct cluster *);
void bootstrap_on_indirect_seed(struct cluster *);
/* Called once a second, and when a node joins. */
void bootstrap_decide(struct cluster *);
void bootstrap_on_join(struct cluster *, const struct record *);
enum cluster_start bootstrap_state(const struct cluster *);
void bootstrap_check(const struct cluster *);

/* ---- leases_history.c: the first cluster and a second one ---- */
/* Returns a new history that begins with this record. */
uint64_t history_next(const struct cluster *, const struct voters_record *first);
/* Sets HISTORY_VOTES_WITHOUT_FILES. */
void history_let_all_vote(struct cluster *);
/* Returns true if this node may choose records and be named in them. */
bool history_lets_vote_by_id(const struct cluster *);
/* Returns true if the sender of this advert has another history, and will have to give up its record. */
bool history_is_overruled(const struct cluster *, const struct voter_message *);
uint64_t history_own_seeds(const struct cluster *);
bool history_shares_seeds(const struct cluster *, const struct voter_message *);
void history_hear(struct cluster *, const struct voter_message *advert);

/* ---- leases_merge.c: this node finds another cluster ---- */
enum merge_rank merge_rank(const struct cluster *);
/* Returns true if this node is its own only voter, and no other node has joined it since its start. */
bool merge_has_been_alone(const struct cluster *);
void merge_on_member(struct cluster *);
void merge_give_way(struct cluster *);
/* Calls history_hear(), unless the sender's record does not count. */
void merge_hear(struct cluster *, const struct node_id *from, const struct voter_message *advert);

/* ---- leases_adverts.c: what the nodes say about themselves as possible voters ---- */
/* Returns true if this node could be a voter now. */
bool adverts_self_is_ready(const struct cluster *);
/* These send the present record, and the state of this node: to a node that may have an older record, to the
 * voters, or to all nodes. The last one begins with the voters, because they have to answer the others.
 * Voters are asked to reply. */
void adverts_tell_record(struct cluster *, const struct address *to);
void adverts_tell_voters(struct cluster *);
void adverts_tell_all(struct cluster *);
/* Asks the voters and some other nodes about their state. */
void adverts_ask(struct cluster *);
bool adverts_heard_since(const struct cluster *, const struct record *, int64_t since_us);
/* Asks the living nodes for which that is false. */
void adverts_ask_unheard(struct cluster *, int64_t since_us);
bool adverts_await_voters(struct cluster *);
/* Returns what this process has said, or NULL if it has said nothing yet. */
const struct voter_advert *adverts_of(const struct cluster *, const struct record *);
/* Returns true if the node has lately sent one of these flags of enum NODE_... */
bool adverts_say(const struct cluster *, const struct record *, uint8_t flags);
/* Returns true if the node has a state file, but has lately said that it cannot write it. */
bool adverts_disk_fails(const struct cluster *, const struct record *);
/* Returns true if another node lives, takes granules, and does not stop. */
bool adverts_others_stay(const struct cluster *);
/* Returns true if all living nodes have said something. */
bool adverts_are_complete(const struct cluster *);
void adverts_hear(struct cluster *, const struct message_sender *, const struct voter_message *);

/* ---- leases_choose.c: choosing a record ---- */
/* Returns when all leases have expired that were granted until this time, on all clocks. */
int64_t leases_gone_us(const struct cluster *, int64_t since_us);
/* Asks the voters to choose this record. If they have begun with another one, it is continued instead. */
void choose_record(struct cluster *, const struct voters_record *next);
/* Asks the voters which change they have begun, and changes nothing. */
void choose_search(struct cluster *);
/* Drops a proposal that would make the stopping node a voter. Returns true if it is too late for that. */
bool choose_on_stop(struct cluster *, const struct node_id *stopping);
void choose_decide(struct cluster *, int64_t now_us);
void leases_say(struct cluster *, const struct address *to, const struct voter_message *);
void leases_about_voters(struct cluster *, const struct message_sender *, const struct voter_message *);

/* ---- leases_lead.c: when the voters have to change ---- */
void leading_decide(struct cluster *, int64_t now_us);
int64_t leading_next_us(const struct cluster *);
/* Returns voters for a new beginning: this node, and two others if there are enough. The number is not set.
 */
struct voters_record leading_pick_voters(const struct cluster *);
/* Returns true if this node stops, and another one can soon vote instead. */
bool leading_hands_over(struct cluster *);
/* Returns true if the nodes that stay have a majority of the voters now, but not without this one and
 * the other voters that stop. */
bool leading_is_needed(const struct cluster *);
/* Returns true if this is so, and no other node can take over its vote. */
bool leading_is_stuck(const struct cluster *);
/* Returns true if this voter stops, and will leave without handing its vote over. */
bool leading_just_leaves(const struct cluster *, unsigned voter);
/* Returns true if this node has lost contact with others, and they would have no majority without it. */
bool leading_may_be_needed(const struct cluster *);
/* If a zone has a majority of the voters although there are enough nodes in other zones, writes its name and
 * returns its number of voters. Otherwise returns 0. */
unsigned leading_crowded_zone(const struct cluster *, char name[ZONE_MAX + 1]);

/* ---- leases_ask.c: this node asks the voters ---- */
/* Returns true if the present node of this voter has answered for so long that the voter vouches. */
bool leases_voter_stays(const struct cluster *, unsigned voter);
/* Returns the voters that have answered recently, with one bit for each. */
uint32_t leases_answering(const struct cluster *);
void leases_ask_voter(struct cluster *, unsigned voter);
/* Returns the voters that need no question in this round, with one bit for each. */
unsigned leases_rest(const struct cluster *, unsigned round);
/* Handles the answer of a voter. */
bool leases_hear(struct cluster *, unsigned voter, const struct grant_message *);

/* ---- manifest.c: this node has a standby ---- */
/* Returns true if this node must not ask for the granule yet, because its standby lacks the data epoch. */
bool manifest_holds_back(const struct cluster *, unsigned granule);
/* Raises the data epochs if cluster_raise_epochs() has asked for this, and if it is possible now. */
void failover_raise_epochs(struct cluster *);
/* For a served granule: returns true if it needs a new data epoch now, because a voter knows a later one. */
bool manifest_must_outbid(struct cluster *, unsigned granule, int64_t now_us);

/* ---- failover.c: another node has died ---- */
/* For a granule that this node wants and does not ask for yet: claims it with the items of a dead node, or
 * lets other nodes go first. Returns false if neither applies. */
bool failover_decide(struct cluster *, unsigned granule);
/* Ends such a claim if the voters do not accept it. */
void failover_review(struct cluster *, unsigned granule, enum serving_lease_advice);
/* The voters have accepted it. */
void failover_won(struct cluster *, unsigned granule);
/* Returns true if this node claims the granule with a replica of which it already serves a part. */
bool failover_claims_rest(const struct cluster *, unsigned granule);
/* Like serving_lease_receive(), for the answer of a living donor. */
bool failover_receive(struct cluster *, unsigned granule, const struct data_epoch *, int64_t now_us);
/* Sends the offers. Returns true if the next round should follow soon. */
bool failover_round(struct cluster *);
void failover_message(struct cluster *, const struct message_sender *from, const struct grant_message *);

/* ---- leases_save.c: the whole cluster stops and starts ---- */
/* Called directly after the start of the voter: uses the entries from the file. */
void leases_recall_voter(struct cluster *);
/* Returns the time until which this node waits for voters that can vouch for its items from the file. */
int64_t leases_held_until_us(const struct cluster *);
/* Returns true if the cluster was just started or has just regained its quorum, and some nodes may still have
 * items from before. The voters must not change meanwhile, because the next ones could not vouch for these
 * items. */
bool leases_wait_for_items(struct cluster *);
/* Returns false if the voter must not answer yet. */
bool leases_know_place(struct cluster *);

/* ---- leases_sync.c: the vote file ---- */
/* Called directly after the start of the voter: uses the entries from the vote file. */
void sync_start(struct cluster *);
/* Returns true if this node should have a vote file. */
bool sync_is_needed(const struct cluster *);
/* Sends this grant when its entry is synced. `to` is NULL for this node. */
void sync_defer(struct cluster *, const struct address *to, const struct grant_message *request,
                const struct grant_item *grant);
/* Returns true if the voter must be silent because of its disk. */
bool sync_is_stuck(const struct cluster *);

/* ---- leases_wait.c: some voters or holders are absent ---- */
/* Returns how much longer than usual this node waits for the items of that process, or 0. */
int64_t wait_for_return_us(const struct cluster *, const struct node_process *process);
/* Called at the beginning of each round. */
void wait_note_quorum(struct cluster *, int64_t now_us);
/* For a granule that this node asks for, but does not serve: returns true if it must not give up yet. */
bool wait_for_voters(struct cluster *, unsigned granule, int64_t now_us);
/* Returns true if the quorum has just returned, and this node may still follow. */
bool wait_for_late_node(const struct cluster *, const struct node_id *);
/* Returns true if the granule must not begin empty yet, because its holder is such a node. */
bool wait_for_late_holder(struct cluster *, unsigned granule);

/* ---- leases_grant.c: this node is a voter ---- */
/* Writes the answer into `room`, which has DATAGRAM_MAX bytes. Returns false if there is no answer now.
 * `from` is NULL for this node. */
bool leases_answer(struct cluster *, const struct address *from, const struct grant_message *,
                   struct grant_writer *, uint8_t *room);

/* ---- leases_transfer.c: passes data epochs from donors to recipients ---- */
/* Returns the node that has to be asked for the data epoch of this granule; boots 0: none. */
const struct node_process *leases_donor(const struct cluster *, unsigned granule);
void leases_fetch(struct cluster *);
void leases_tell_data_epochs(struct cluster *, const struct message_sender *from,
                             const struct grant_message *);
void leases_take_data_epochs(struct cluster *, const struct message_sender *from,
                             const struct grant_message *);

#endif
