/* read.h - how a read command finds the value for its reply, the same for all protocols.
 *
 * Most reads find a valid value and copy it without a lock. This file also handles all other cases: values
 * that changed while they were copied, items that wait for a fill or were invalidated, early refresh, values
 * from an origin, and misses for which herd-protect has a rule. Each protocol only provides a function that
 * writes the value. */
#ifndef CORRAL_COMMAND_READ_H
#define CORRAL_COMMAND_READ_H

#include "server/command/memcache/memcache_edit.h"
#include "server/command/reads.h"

struct value_form {
    /* Writes the value. If peek->blob is set, this function must also release that pin. Otherwise, a writer
     * may be changing the bytes, so they must be read with racy_read(). */
    void (*put)(struct exec *x, const void *arg, const struct key *key, const struct store_peek *peek);
    /* true for the memcached protocols: they also show values that clients have marked as stale, and treat a
     * filter or a collection as a miss */
    bool memcached;
    enum { CAS_ANY, CAS_WISHED, CAS_NEEDED } cas;
};

enum value_read {
    READ_MISSED, /* a miss, or the request is waiting */
    READ_ANSWERED,
    READ_OTHER_KIND /* the key does not hold a string, and nothing was written */
};

/* ---- when there is no value to show ---- */

/* If x->origin_findings is set, gets the value of a missing key from its origin. Returns true if the reply
 * was written. */
bool read_instead(struct exec *x, const struct key *key, const struct value_form *form, const void *arg);
enum read_absent { ABSENT_MISSED, ABSENT_ANSWERED, ABSENT_RETRY };
/* Handles a miss. A rule of herd-protect may make the client wait, or serve it an expired value that is still
 * in its grace. */
enum read_absent read_missed(struct exec *x, const struct key *key, const struct value_form *form,
                             const void *arg);
/* Counts a miss whose reason is that the value had expired. */
void read_note_expired(struct exec *x);

/* ---- all of it ---- */

static inline bool read_shows(struct exec *x, const struct key *key, uint8_t state, bool memcached)
{
    if (__builtin_expect(state_shows(state), 1))
        return true;
    return memcached && memcache_shows(state) && !reads_hide_place(x, key, state);
}

/* Releases the pin of a peeked value. Returns true if the value did not change since store_peek(). */
static inline bool read_let_go(enum peek_status status, struct store_peek *peek)
{
    if (status != PEEK_BLOB)
        return store_peek_ok(peek);
    blob_unpin(&peek->blob);
    return true;
}

/* This function is inlined so that each protocol gets its own loop, in which the compiler knows `form`. */
static inline __attribute__((always_inline)) enum value_read
read_value(struct exec *x, const struct key *key, const struct value_form *form, const void *arg)
{
    size_t mark = out_mark(x->out);
    bool asked_for_cas = false;
    struct store_peek peek;
    enum read_absent absent;

    for (;; out_rollback(x->out, mark)) {
        enum peek_status status = exec_peek(x, key, &peek);
        bool expired = status == PEEK_MISS && peek.expired;
        bool is_plain = status != PEEK_MISS && reads_is_plain(x, &peek);

        if (is_plain || (status != PEEK_MISS && read_shows(x, key, peek.state, form->memcached))) {
            if (!is_plain && (reads_hide_value(x, key, &peek) || reads_pause(x, key))) {
                (void)read_let_go(status, &peek);
                return READ_MISSED;
            }
            if (form->cas != CAS_ANY && peek.cas == 0 && !asked_for_cas) {
                (void)read_let_go(status, &peek);
                if (!memcache_give_cas(x, key) && form->cas == CAS_NEEDED)
                    return READ_MISSED;
                asked_for_cas = form->cas == CAS_WISHED;
                continue;
            }
            if (status == PEEK_HIT)
                peek.blob = NULL;
            form->put(x, arg, key, &peek);
            if (status == PEEK_BLOB || store_peek_ok(&peek))
                return READ_ANSWERED;
            continue;
        }
        if (status != PEEK_MISS) {
            if (!read_let_go(status, &peek))
                continue;
            if (state_is_typed(peek.state))
                return READ_OTHER_KIND;
        }
        absent = x->origin_findings != NULL && read_instead(x, key, form, arg)
                     ? ABSENT_ANSWERED
                     : read_missed(x, key, form, arg);
        if (expired)
            read_note_expired(x);
        if (absent != ABSENT_RETRY)
            return absent == ABSENT_ANSWERED ? READ_ANSWERED : READ_MISSED;
    }
}

#endif
