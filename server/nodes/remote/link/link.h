/* link.h - the connection of one worker to one other node.
 * A worker connects when it first needs the other node, and connects again when the connection breaks.
 *
 * The worker collects frames while it executes requests, and sends them together before it waits for new
 * events (links_send). An id connects each answer with its call. Other modules use links only through
 * call.h.
 *
 * Rules:
 * 1. If a connection fails, the next attempt is made by a request or a tick, but not before 20 ms have
 *    passed. The time between two attempts doubles with each failure, up to 500 ms. New routes end it.
 * 2. When a link ends, calls of which no byte was sent end as CALL_UNSENT, all others as CALL_LOST.
 * 3. A link has one timer for all its calls. It fires at the earliest deadline, and then all calls are
 *    checked.
 * 4. If a node has failed or is not in the routes any more, its link ends at once.
 * 5. If the key that authenticated a link was removed, on either side, the link ends without a loss: it
 *    still receives the answers to all frames that it has sent, and a new link sends the others. The same
 *    happens to an unencrypted link when cluster-links begins to require encryption.
 * 6. When a link breaks, its frames may still wait unread in the socket of a frozen or busy node. A write
 *    among them becomes an *orphan*: its call ends only when that node would refuse it as late, or when the
 *    process has ended. Otherwise, it could be executed after its error, and replace the value of a later
 *    write.
 * 7. The other node answers each call exactly once, also after a FORGET. A call that ends before its answer
 *    is *abandoned*: its id stays reserved until the answer arrives or the connection closes. So a late
 *    answer never reaches another call. */
#ifndef CORRAL_LINK_H
#define CORRAL_LINK_H

#include "server/base/loop.h"
#include "server/base/table.h"
#include "server/base/timers.h"
#include "server/core/out.h"
#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/ask/borrowed_guesses.h"
#include "server/nodes/remote/news/event_news.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/news/stream_news.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/snapshot/quiet_reads.h"
#include "server/nodes/remote/link/call.h"
#include "server/nodes/remote/link/handshake.h"
#include "server/nodes/remote/link/link_path.h"
#include "server/nodes/remote/link/peer_clock.h"

enum link_state {
    LINK_DOWN,
    LINK_CONNECTING, /* TCP connects */
    LINK_GREETING,   /* HELLO was sent */
    LINK_SEALING,    /* the other node has proven its identity, and the TLS handshake is under way */
    LINK_UP
};

struct call {
    struct link *link; /* NULL: the call is on no link, or this slot is free */
    /* on the link, in the order in which their frames are sent; or in the list of free slots */
    struct call *next, *prev;
    uint64_t at;      /* position of its frame in all bytes that were ever queued for this link */
    instant deadline; /* ms 0: none, the call lasts as long as the link */
    uint32_t id;
    instant began;
    instant began_now; /* the same moment by the clock of items */
    /* after this time, the call is lost if nothing has arrived on the link since it began */
    instant silence_deadline;
    instant last; /* after this time, the call is lost in any case */
    /* the node is busy, and the call waits for it until then; ms 0: the node was not found busy */
    instant busy_until;
    uint32_t silence_ms; /* see struct call_options */
    instant quits;       /* with `silence_ms`: from this time on, the call ends if the node is silent */
    bool dated;          /* the caller may need to know when the answer was written */
    bool parked;         /* the request waits at the other node */
    bool yields;         /* the request must not wait any longer when its client sends another one */
    bool hurried;        /* the other node was told that the request must not wait any longer */
    bool forgotten;      /* the answer is not needed any more */
    bool abandoned;      /* it has ended, and is in link->abandoned */
    bool through;        /* the other node has to forward the request */
    bool stays;          /* waits for its answer even if the other node is declared dead */
    bool probes;         /* see struct call_options */
    void (*done)(void *arg, struct call *call, const struct call_answer *answer);
    void (*told)(void *arg, uint32_t ms);
    void *arg;
    /* Only for orphans: the process that has got the frame. */
    struct node_id node;
    uint64_t boots;
};

/* Bytes that have arrived while a script waited for one answer; link_now.h */
struct link_kept {
    uint8_t *data;
    size_t len, cap;
    size_t seen; /* the frames before this position do not contain the answer */
};

struct link {
    struct loop_source source; /* must be the first member, because the event loop passes a pointer to it */
    struct links *links;
    struct node_id node;
    char endpoint[ADDRESS_TEXT_MAX]; /* the node's name in the log */
    UT_hash_handle hh;               /* in links->by_node */
    enum link_state state;
    int fd;
    unsigned listens_to;
    struct handshake handshake;
    struct tls_channel *seal;         /* NULL: the link is not encrypted */
    uint8_t proof[PEER_GREETING_MAX]; /* the PROOF, which is the first encrypted frame */
    size_t proof_len;
    struct peer_clock clock;
    /* For a link that is not in `links`, see link_connect_apart(). */
    void (*hand_over)(void *arg, int fd, struct tls_channel *seal);
    void *hand_over_arg;
    bool met;          /* the link was up once */
    bool is_too_old;   /* the other node was refused for its version, and the log says so */
    uint64_t knows;    /* enum peer_knows; complete as soon as the link is up */
    struct out out;    /* frames to send, without those of the handshake */
    uint64_t out_base; /* position of the first byte of `out` in all bytes that were ever queued */
    struct link *dirty_next;
    /* the link will end: it sends only the frames that are queued now, and a new link sends the others */
    bool ends;
    uint64_t ends_at; /* end of these frames in all bytes that were ever queued */
    instant ends_by;
    bool withdraws; /* the first half of its time is over, so it takes back the requests that wait there */
    /* The node has left the view. The link stays only for calls with `stays`. */
    bool gone;
    uint64_t incarnation; /* of the process to which the link leads */
    bool dirty;           /* has frames to send, and so is in the list links->dirty (by `dirty_next`) */
    uint8_t *rest;        /* an incomplete frame of rest_len bytes, or NULL */
    size_t rest_len;
    struct blob *big;  /* a large incomplete frame; the blob has room for all of it */
    size_t big_len;    /* stays when that frame is complete, until the next read */
    bool is_admitted;  /* the rest of that frame may be received; net/flow/backpressure.h */
    int64_t paused_ms; /* since when it waits for this, in ticks; 0: it does not */
    struct timer pause_timer;
    struct link_kept kept;
    struct call *calls;      /* the oldest one is the first */
    struct call *connecting; /* see call_connect() */
    struct call *abandoned;  /* see rule 7 */
    uint32_t abandoned_len;
    /* A call was refused in this turn. So later ones are refused, too, unless they move keys. Otherwise a
     * short GET could overtake a long SET for the same key. */
    bool refuses;
    size_t overfilled;    /* bytes that were queued although the buffer was full; see call_options */
    bool has_hung_up;     /* the other node has closed this connection, so it reads no more frames */
    bool port_was_closed; /* that is why the link has failed last */
    bool was_reset;       /* it was up and has broken, and no attempt to connect has ended since */
    bool had_error;       /* a script has got an error from this connection; link_now.c */
    struct timer timer;   /* for the calls; during the handshake, for the handshake */
    instant greeted;      /* when HELLO was sent */
    instant time_asked;   /* when links_tick() last asked for the other node's time */
    instant connects;     /* when the node began to connect */
    instant retry_at;     /* earliest time for the next attempt to connect, in the state LINK_DOWN */
    unsigned retry_ms;
    int64_t down_since_ms; /* in ticks of the worker; 0: the link is up, or was never tried */
    int64_t vouched_ms;    /* when the membership was last told that the node lives, in ticks */
    int64_t heard_ms;      /* when something last arrived on this link, in ticks */
    int64_t looked_ms;     /* when link_works() last looked, in ticks */
    int64_t probed_ms;     /* when it was last probed for a waiting request, in ticks */
    bool works;            /* what link_works() found then */
    /* The link is not down, but a call timed out, and nothing has arrived since the call began at this time,
     * in ticks. 0: the link is not silent. */
    int64_t silent_since_ms;
    struct link_path path;
    bool has_guests; /* so the other node has said in its last answer to a LOCK */
    /* For tracked.c. */
    bool tracks;   /* this node needs the invalidations that arrive over this link */
    bool watching; /* this node has asked whether the other one still sends them, and waits for the answer */
    bool names;    /* the last such question contained prefixes */
    /* version of the list of prefixes that the other node has confirmed, and that it was sent */
    uint64_t prefixes, prefixes_asked;
    /* when the last question was sent; until when no invalidation can be missed */
    instant watched, heard_until;
    instant unheard_until;   /* while the prefixes are not confirmed: when all keys become invalid again */
    instant lease_until;     /* the end of its tracking lease; push/tracking_peers.h */
    instant listens_until;   /* the end of its redirect lease */
    bool relays;             /* it has sent RELAYED */
    instant relays_until;    /* the end of the lease in that frame */
    uint64_t invalid_frames; /* how many have arrived over this connection */
    struct held_receipt *unconfirmed; /* those that are still on their way to the clients */
};

/* Returns true if the other node has announced these bits of enum peer_knows. `link` may be NULL. */
static inline bool link_knows(const struct link *link, uint64_t bits)
{
    return link != NULL && (link->knows & bits) == bits;
}

/* Returns true if the other node has announced that it understands such a message. */
static inline bool link_takes(const struct link *link, enum peer_kind kind)
{
    return link_knows(link, peer_needs(kind));
}

/* Returns true if link_knows() and link_takes() are right for the present process of the other node. */
static inline bool link_is_up(const struct link *link)
{
    return link != NULL && link->state == LINK_UP;
}

/* Returns true if the last attempt to connect has failed, or if a call has timed out and nothing has arrived
 * since. `link` may be NULL. */
static inline bool link_is_bad(const struct link *link)
{
    return link != NULL &&
           (link->silent_since_ms != 0 || (link->state != LINK_UP && link->down_since_ms != 0));
}

/* All links of one worker. */
struct links {
    struct worker *worker;
    struct link *by_node;
    struct link **by_member; /* index by member, for the routes of version `indexed`; NULL: no link yet */
    size_t members;
    /* versions of the routes: of by_member, and of the last links_turn() that used them */
    uint64_t indexed, followed;
    struct link *dirty;
    struct call **slots; /* chunks of CALLS_CHUNK slots */
    uint32_t slots_len;  /* how many calls fit into these chunks */
    struct call *free;
    uint32_t calls;     /* number of unfinished calls */
    struct call *ended; /* calls that ended without a frame: `done` is called in the next turn */
    uint32_t ended_len;
    uint32_t ending; /* number of links with `ends` */
    uint32_t gone;   /* number of links with `gone` */
    uint64_t keys;   /* value of link_demands() at the last check */
    /* When links_probe_quiet() was last allowed to send probes. */
    instant probed_quiet;
    /* The writes of broken links (rule 6), and the timer that checks them. */
    struct call *orphans;
    struct timer orphans_timer;
    /* What other modules keep for each worker. Only the module that defines a type uses its fields. */
    struct notice *notices;      /* for notice.c: those that wait for the next link */
    struct hints *hints;         /* for hints.c */
    struct recovery *recoveries; /* for locks/recovery.c */
    struct taken *taken;         /* for put_back.c */
    struct near *near;           /* for near.c; NULL until it is needed */
    struct lend_state lend;
    struct event_news_state news;
    struct stream_news_state streams;
    struct tracked_state tracked;
    struct script_text_state scripts;
    struct quiet_reads_guess quiet_reads;
    struct borrowed_guesses borrowed_guesses;
    /* These two belong to higher layers, so the worker creates and frees them. */
    struct inbound_state *inbound;
    struct joint_state *joint;
};

/* Returns true if a node has a version that does not understand this kind of frame. */
bool links_lack(const struct links *links, enum peer_kind kind);
/* Returns a number that changes whenever links may have to end, because a key was removed or because links
 * now have to be encrypted. */
uint64_t link_demands(const struct server *server);
/* Returns true if a link with this handshake still meets the demands of link_demands(). */
bool link_may_stay(const struct server *server, const struct handshake *handshake);

/* For the sockets at both ends of a link: makes TCP retransmit at least once a second. Otherwise, its pauses
 * double during a cut, and the link may stay silent for as long again afterwards. */
void link_limit_backoff(int fd);

/* Makes an authenticated connection for another purpose. `hand_over` gets its socket, and the link is down
 * from then on. If it is down without that call, the attempt has failed. Call link_free_apart() in both
 * cases, or to give up. */
void link_connect_apart(struct link *link, struct links *links, const struct view_member *member,
                        void (*hand_over)(void *arg, int fd, struct tls_channel *seal), void *arg);
void link_free_apart(struct link *link);

struct links *links_new(struct worker *worker);
void links_free(struct links **links);

/* Call it at the end of each turn of the worker's event loop. Adapts the links to new routes. */
void links_turn(struct links *links);
/* Sends the collected frames. Call it before the worker waits for events. */
void links_send(struct links *links);
/* Opens links to the next few nodes in the order of their ids, even if no request needs them. When a
 * process ends, its links close, so some other nodes notice this at once even if the cluster is idle. One
 * worker calls this regularly. */
void links_keep(struct links *links);
/* Keeps idle links ready for requests that cannot be repeated, like PUBLISH or the questions of a script:
 * connects failed links again, and renews vague estimates of clocks. Each worker calls this regularly. */
void links_tick(struct links *links);
/* Returns true if a link to a living member is up, but nothing has arrived on it since `from`. Such a link
 * may only be idle, so this also probes it. */
bool links_probe_quiet(struct links *links, instant from);
/* Returns true if links_turn() has something to do. */
static inline bool links_wait(const struct links *links)
{
    return links->dirty != NULL || links->ended != NULL;
}
/* Returns for how many ms that member could not be reached. Returns 0 if it can be reached, or if no
 * connection was tried. */
int64_t links_unreachable_ms(struct links *links, uint16_t member);

/* Returns link_works() of the link to that member, and false if there is no link. */
bool links_work(struct links *links, uint16_t member);

/* For tests: aborts if the states of links and calls contradict each other. */
void links_check(const struct links *links);

/* ---- between link.c and call.c ---- */

/* Returns the link to that member of the worker's routes, or NULL if memory is short. If the link is down
 * and its pause is over, this begins to connect. */
struct link *links_make(struct links *links, uint16_t member);
static inline struct link *links_to(struct links *links, uint16_t member)
{
    struct link *l = NULL;

    if (links->indexed == links->worker->routes.routes->version && member < links->members)
        l = links->by_member[member];
    return l != NULL && l->state == LINK_UP ? l : links_make(links, member);
}
/* Like links_to(), but returns NULL if there is no link yet, and never connects. */
struct link *links_find(struct links *links, uint16_t member);
void link_touch(struct link *link);
/* Returns true if the other process lives and its machine acknowledges what it gets. If such a node does
 * not answer, it is busy. */
bool link_works(struct link *link);
/* Ends a link without a loss (rule 5), for example because one of the nodes no longer accepts its key. */
void link_end(struct link *link);
/* Returns true if the call waited for a busy node that is now suspected to be dead. Such a call gets no
 * additional time. */
static inline bool call_peer_is_suspect(const struct call *call, const struct call_answer *answer)
{
    return call->busy_until.ms != 0 && answer->end == CALL_LOST;
}
/* Returns the call with this id, or NULL. */
struct call *calls_find(struct link *link, uint32_t id);
/* Ends the call to which an answer has arrived, and frees its slot. */
void calls_answered(struct link *link, const struct peer_header *header, struct slice body,
                    struct blob *blob);
/* The link is up: writes the deadlines into the frames that have waited for this, because they depend on
 * the clock of the other node. */
void calls_stamp(struct link *link);
/* Ends the calls of call_connect(), because the link is up or has failed. */
void calls_connected(struct link *link, enum call_end end);
bool calls_parked(struct link *link, const struct peer_header *header);
/* The link has ended: ends all its calls but the orphans. `sent` is the number of queued bytes that were
 * given to the kernel. */
void calls_lost(struct link *link, uint64_t sent);
/* The node has refused a connection, so its orphans need not wait any longer. */
void calls_process_ended(struct link *link);
/* Ends the orphans before their time, because the worker ends. */
void calls_end_orphans(struct links *links);
/* The node was declared dead, or has left as planned: ends the calls that need not wait for its answer. A
 * node that has left answers its waiting requests before it stops. Returns true if some calls are left. */
bool calls_part(struct link *link, uint64_t sent, bool has_left);
/* The timer has fired: ends the calls that have timed out, and sets the timer for the next deadline. */
void calls_expire(struct link *link);
/* Returns true if the call should end because of its `silence_ms`. Call it every CONTROL_PING_MS. */
bool call_is_silent(struct link *link, const struct call *call, instant now);
void calls_end_unsent(struct links *links);

#endif
