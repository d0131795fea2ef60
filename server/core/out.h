/* out.h - a buffer for replies, which consists of bytes and pinned blobs.
 *
 * Short replies are copied into one growing buffer. A large value is not copied: the buffer remembers a pin
 * of its blob, and the position at which its bytes belong. If the buffer cannot grow, `failed` is set and
 * everything that follows is ignored. At the end of the batch, the connection is closed, because an
 * incomplete reply must never be sent. */
#ifndef CORRAL_OUT_H
#define CORRAL_OUT_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "protocol/bytes.h"
#include "server/store/blob.h"

struct out_pin {
    size_t at; /* the offset in `data` at which the blob's bytes are inserted */
    struct blob *blob;
    struct slice bytes;
};

struct out {
    uint8_t *data;
    size_t len, cap;
    struct out_pin *pins;
    size_t pins_len, pins_cap;
    size_t pinned_bytes;
    size_t sent;  /* bytes already removed by out_advance(), including those in blobs */
    size_t limit; /* the buffer fails if it gets longer than this, including blobs; 0: no limit */
    bool failed;
    bool over; /* true if it failed because of `limit` */
};

/* Returns space for at least n bytes. Write to it, and then call out_commit() with the end of the written
 * bytes. For n <= 1 MiB, the result is never NULL: if memory is short, the bytes are written to a place where
 * they are ignored. For a larger n, the result may be NULL, and then `failed` is set. */
uint8_t *out_grow(struct out *out, size_t n); /* the slow part of out_room() */
static inline uint8_t *out_room(struct out *out, size_t n)
{
    return out->cap - out->len >= n ? out->data + out->len : out_grow(out, n);
}
static inline void out_commit(struct out *out, const uint8_t *end)
{
    out->len = (size_t)(end - out->data);
}
void out_append(struct out *out, const void *data, size_t n);
/* Like out_append(), but frees the pages of `bytes` meanwhile; base/process/spent_pages.h. */
struct spent_pages;
void out_append_spent(struct out *out, struct slice bytes, struct spent_pages *spent);
/* Appends at most 511 bytes. A longer text is cut. */
void out_format(struct out *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Appends bytes of a blob without copying them. Takes over the caller's pin. */
void out_blob(struct out *out, struct blob *blob, struct slice bytes);

/* To undo a copy that turned out to be wrong: get a mark, append bytes, and roll back to the mark. No blob
 * may have been appended in between. */
static inline size_t out_mark(const struct out *out)
{
    return out->len;
}
static inline void out_rollback(struct out *out, size_t mark)
{
    if (mark < out->len) /* only false after a failure, which has emptied the buffer */
        out->len = mark;
}
/* Like out_rollback(), if blobs were appended in between. `pins` is the value of out->pins_len at the mark.
 * Nothing behind the mark may have been sent yet. */
void out_cut(struct out *out, size_t mark, size_t pins);

/* Inserts n bytes at a mark, and moves everything behind it, including blobs. A blob directly at the mark is
 * also moved, so do not take a mark directly behind a blob. */
void out_insert(struct out *out, size_t mark, const void *data, size_t n);

/* Returns how many bytes are not sent yet, including those of blobs. */
static inline size_t out_pending(const struct out *out)
{
    return out->failed ? 0 : out->len + out->pinned_bytes - out->sent;
}
/* Fills at most `max` iovecs with the bytes that must still be sent. Returns the number of iovecs. */
int out_iovecs(const struct out *out, struct iovec *iov, int max);
/* Removes n bytes that were sent, and unpins the blobs that were sent completely. */
void out_advance(struct out *out, size_t n);
/* Empties the buffer and unpins its blobs. Frees the memory if it has more than `keep` bytes. */
void out_clear(struct out *out, size_t keep);
/* Returns all bytes as one block of memory, also if some of them are in blobs. These are then marked as sent.
 * The caller must free *copy. */
struct slice out_whole(struct out *out, uint8_t **copy);
/* Moves everything behind a mark from `from` to the end of `to`. `pins` is the value of from->pins_len at the
 * mark. Nothing of it may have been sent yet. */
void out_split(struct out *from, size_t mark, size_t pins, struct out *to);
/* Appends everything that is not yet sent from `from` to `to`, and empties `from`. */
void out_move(struct out *to, struct out *from);
/* Appends all of `from`, of which nothing was sent, to `to`. Its blobs are pinned again, not copied. */
void out_share(struct out *to, const struct out *from);
/* The same for a part: from *place, which is zero at first, up to an offset in `data` and the blobs there. */
struct out_place {
    size_t at, pin;
};
void out_share_until(struct out *to, const struct out *from, struct out_place *place, size_t end);
void out_free(struct out *out);

#endif
