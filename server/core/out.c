/* out.c - a buffer for replies that wait to be sent; see out.h.
 *
 * The bytes to send are data[0..len), and the bytes of each pin are inserted in front of data[pin.at]. `sent`
 * counts the bytes of this combined stream.
 *
 * Rules:
 * (1) Pins are in the order of `at`.
 * (2) When the last byte of a pin is sent, its blob is unpinned. The entry stays until out_clear(), because
 * the positions of the following bytes depend on it.
 * (3) After a failure, nothing in the buffer is ever sent. */
#include "server/core/out.h"

#include <malloc.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/base/check.h"
#include "server/base/process/spent_pages.h"
#include "server/core/out_meter.h"

enum {
    FIRST_CAPACITY = 4096,
    FIRST_PINS = 8,
    SWALLOW_BYTES = 1 << 20,
};

/* If there is no memory for replies, they are written here. All threads may write here at the same time,
 * because these bytes are never read. So functions that write replies do not have to check for errors. The
 * pages only use memory after the first failure. */
static uint8_t swallow[SWALLOW_BYTES];

thread_local const struct out_meter *out_meter;

static size_t metered_bytes(const struct out *out, size_t cap)
{
    bool is_metered =
        cap > OUT_METER_STEP && out_meter != NULL && (out->limit != 0 || out == out_meter->also);

    return is_metered ? cap - OUT_METER_STEP : 0;
}

static void forget_pins(struct out *out)
{
    for (size_t i = 0; i < out->pins_len; i++)
        blob_unpin(&out->pins[i].blob);
    out->pins_len = 0;
    out->pinned_bytes = 0;
}

static void free_data(struct out *out)
{
    if (metered_bytes(out, out->cap) > 0)
        out_meter->release(out_meter->arg, metered_bytes(out, out->cap));
    if (out->data != swallow)
        free(out->data);
    out->data = NULL;
    out->len = 0;
    out->cap = 0;
}

static void fail(struct out *out)
{
    forget_pins(out);
    free_data(out);
    out->data = swallow;
    out->cap = sizeof swallow;
    out->sent = 0;
    out->failed = true;
}

static bool over_limit(struct out *out, size_t more)
{
    if (out->limit == 0 || out->len + out->pinned_bytes + more <= out->limit)
        return false;
    out->over = true;
    return true;
}

/* Like realloc(), but a very long reply is not in memory twice. */
static uint8_t *reallocate(const struct out *out, size_t cap)
{
    struct slice bytes = {out->data, out->cap};
    struct spent_pages *spent = spent_pages_new(bytes);
    uint8_t *data;

    if (spent == NULL)
        return realloc(out->data, cap);
    if ((data = malloc(cap)) != NULL) {
        spent_pages_copy(spent, data, bytes);
        free(out->data);
    }
    spent_pages_free(&spent);
    return data;
}

/* The allocation doubles, but a page takes memory only when it is written. So `cap` follows in steps, and
 * each one is reported. Returns false if the buffer has to fail. */
static bool grow_metered(struct out *out, size_t need, size_t allocated)
{
    uint8_t *data = out->data;
    size_t usable = malloc_usable_size(data);
    size_t cap = MIN(need <= usable ? MIN(usable, allocated) : allocated, need + OUT_METER_STEP);
    size_t more = metered_bytes(out, cap) - metered_bytes(out, out->cap);

    if (!out_meter->take(out_meter->arg, more, out->limit != 0)) {
        out->over = true;
        return false;
    }
    if (usable < cap && (data = reallocate(out, allocated)) == NULL)
        return false;
    out->data = data;
    out->cap = cap;
    return true;
}

uint8_t *out_grow(struct out *out, size_t n)
{
    size_t need, cap;
    uint8_t *data;

    if (out->failed) {
        if (out->data != swallow)
            fail(out); /* a caller has set `failed` */
        out->len = 0;
        return n <= out->cap ? out->data : NULL;
    }
    if (ckd_add(&need, out->len, n) || need > SIZE_MAX / 2) {
        fail(out);
        return NULL;
    }
    if (over_limit(out, n)) {
        fail(out);
        return n <= out->cap ? out->data : NULL;
    }
    for (cap = out->cap > 0 ? out->cap : FIRST_CAPACITY; cap < need;)
        cap *= 2;
    if (out->limit != 0 && cap > out->limit)
        cap = need > out->limit ? need : out->limit;
    if (metered_bytes(out, cap) > 0) {
        if (!grow_metered(out, need, cap))
            fail(out);
        return n <= out->cap - out->len ? out->data + out->len : NULL;
    }
    if ((data = reallocate(out, cap)) == NULL) {
        fail(out);
        return n <= out->cap ? out->data : NULL;
    }
    out->data = data;
    out->cap = cap;
    return out->data + out->len;
}

void out_append(struct out *out, const void *data, size_t n)
{
    uint8_t *p;

    if (n == 0 || (p = out_room(out, n)) == NULL)
        return;
    memcpy(p, data, n);
    out_commit(out, p + n);
}

void out_format(struct out *out, const char *format, ...)
{
    char text[512];
    va_list args;
    int n;

    va_start(args, format);
    n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (n > 0)
        out_append(out, text, (size_t)n < sizeof text ? (size_t)n : sizeof text - 1);
}

static bool pins_grow(struct out *out)
{
    size_t cap = out->pins_cap > 0 ? out->pins_cap * 2 : FIRST_PINS;
    struct out_pin *pins = realloc(out->pins, cap * sizeof *pins);

    if (pins == NULL)
        return false;
    out->pins = pins;
    out->pins_cap = cap;
    return true;
}

void out_blob(struct out *out, struct blob *blob, struct slice bytes)
{
    if (!out->failed && (over_limit(out, bytes.len) || (out->pins_len == out->pins_cap && !pins_grow(out))))
        fail(out);
    if (out->failed || bytes.len == 0) {
        blob_unpin(&blob);
        return;
    }
    out->pins[out->pins_len++] = (struct out_pin){.at = out->len, .blob = blob, .bytes = bytes};
    out->pinned_bytes += bytes.len;
}

void out_cut(struct out *out, size_t mark, size_t pins)
{
    if (out->failed)
        return;
    CHECK(mark <= out->len && pins <= out->pins_len);
    while (out->pins_len > pins) {
        struct out_pin *last = &out->pins[--out->pins_len];
        out->pinned_bytes -= last->bytes.len;
        blob_unpin(&last->blob);
    }
    out->len = mark;
}

void out_insert(struct out *out, size_t mark, const void *data, size_t n)
{
    if (out->failed || out_room(out, n) == NULL || out->failed)
        return;
    CHECK(mark <= out->len);
    memmove(out->data + mark + n, out->data + mark, out->len - mark);
    memcpy(out->data + mark, data, n);
    out->len += n;
    for (size_t i = out->pins_len; i-- > 0 && out->pins[i].at >= mark;)
        out->pins[i].at += n;
}

/* Adds the part of a piece that is behind the first *skip bytes. Returns false if `iov` is full. */
static bool add_piece(struct iovec *iov, int *used, int max, const uint8_t *data, size_t len, size_t *skip)
{
    if (*skip >= len) {
        *skip -= len;
        return true;
    }
    if (*used == max)
        return false;
    iov[*used].iov_base = (void *)(uintptr_t)(data + *skip);
    iov[*used].iov_len = len - *skip;
    *skip = 0;
    ++*used;
    return true;
}

int out_iovecs(const struct out *out, struct iovec *iov, int max)
{
    size_t skip = out->sent, at = 0;
    int used = 0;

    if (out->failed)
        return 0;
    for (size_t i = 0; i < out->pins_len; i++) {
        const struct out_pin *pin = &out->pins[i];

        if (!add_piece(iov, &used, max, out->data + at, pin->at - at, &skip) ||
            !add_piece(iov, &used, max, pin->bytes.data, pin->bytes.len, &skip))
            return used;
        at = pin->at;
    }
    if (out->len > at)
        add_piece(iov, &used, max, out->data + at, out->len - at, &skip);
    return used;
}

void out_advance(struct out *out, size_t n)
{
    size_t through = 0; /* the bytes of all pins up to this one */

    CHECK(n <= out_pending(out));
    out->sent += n;
    for (size_t i = 0; i < out->pins_len; i++) {
        struct out_pin *pin = &out->pins[i];

        through += pin->bytes.len;
        if (pin->at + through > out->sent)
            return;
        blob_unpin(&pin->blob);
    }
}

static void __attribute__((noinline)) release(struct out *out, size_t keep)
{
    forget_pins(out);
    if (out->failed || out->cap > keep)
        free_data(out);
    if (out->pins_cap * sizeof *out->pins > keep) {
        free(out->pins);
        out->pins = NULL;
        out->pins_cap = 0;
    }
    out->failed = false;
}

void out_clear(struct out *out, size_t keep)
{
    out->len = 0;
    out->sent = 0;
    out->over = false;
    if (out->pins_cap != 0 || out->failed || out->cap > keep)
        release(out, keep);
}

void out_append_spent(struct out *out, struct slice bytes, struct spent_pages *spent)
{
    for (size_t at = 0; at < bytes.len; at += OUT_METER_STEP) {
        struct slice part = {bytes.data + at, MIN(bytes.len - at, OUT_METER_STEP)};

        out_append(out, part.data, part.len);
        spent_pages_add(spent, part);
    }
}

/* Appends the unsent rest of `from` to `to`, piece by piece. A very long reply is not in memory twice. */
static void copy_rest(struct out *to, struct out *from)
{
    struct spent_pages *spent = spent_pages_new((struct slice){from->data, from->len});
    size_t skip = from->sent, at = 0;
    struct iovec piece;
    int n;

    for (size_t i = 0; i < from->pins_len; i++) {
        struct out_pin *pin = &from->pins[i];

        n = 0;
        add_piece(&piece, &n, 1, from->data + at, pin->at - at, &skip);
        if (n > 0)
            out_append_spent(to, (struct slice){piece.iov_base, piece.iov_len}, spent);
        n = 0;
        add_piece(&piece, &n, 1, pin->bytes.data, pin->bytes.len, &skip);
        if (n > 0) {
            out_blob(to, pin->blob, (struct slice){piece.iov_base, piece.iov_len});
            pin->blob = NULL; /* `to` has the pin now */
        }
        at = pin->at;
    }
    n = 0;
    if (from->len > at)
        add_piece(&piece, &n, 1, from->data + at, from->len - at, &skip);
    if (n > 0)
        out_append_spent(to, (struct slice){piece.iov_base, piece.iov_len}, spent);
    spent_pages_free(&spent);
}

/* Removes sent bytes from the beginning of the buffer. Otherwise a buffer that is never empty would grow for
 * ever. */
static void forget_sent(struct out *out)
{
    size_t through = 0, gone = 0, at;

    while (gone < out->pins_len && out->pins[gone].at + through + out->pins[gone].bytes.len <= out->sent)
        through += out->pins[gone++].bytes.len;
    at = out->sent - through;
    if (gone < out->pins_len && at > out->pins[gone].at)
        at = out->pins[gone].at; /* `sent` ends inside this pin */
    if (at > 0)
        memmove(out->data, out->data + at, out->len - at);
    if (gone > 0)
        memmove(out->pins, out->pins + gone, (out->pins_len - gone) * sizeof *out->pins);
    out->pins_len -= gone;
    for (size_t i = 0; i < out->pins_len; i++)
        out->pins[i].at -= at;
    out->len -= at;
    out->pinned_bytes -= through;
    out->sent -= through + at;
}

/* The unused end of a buffer counts as memory, so items would be evicted for it. */
static void trim(struct out *out)
{
    enum { SPARE_MAX = 1 << 20, SPARE = 64 * 1024 };
    uint8_t *data;

    if (out->cap > SPARE_MAX && malloc_usable_size(out->data) - out->len > SPARE_MAX &&
        (data = realloc(out->data, out->len + SPARE)) != NULL) {
        out->data = data;
        out->cap = out->len + SPARE;
    }
}

void out_move(struct out *to, struct out *from)
{
    if (from->failed) {
        if (!to->failed)
            fail(to);
        out_clear(from, 0);
        return;
    }
    if (to->cap == 0 && to->pins_cap == 0 && out_pending(from) >= from->cap / 2) {
        size_t limit = to->limit, other = from->limit;

        *to = *from; /* the buffer is at least half full, so handing it over is cheaper than copying */
        to->limit = limit;
        trim(to);
        *from = (struct out){.limit = other};
        return;
    }
    /* There is at least as much to remove as to keep, so the total cost stays linear. */
    if (!to->failed && to->sent >= out_pending(to))
        forget_sent(to);
    copy_rest(to, from);
    out_clear(from, SPENT_BUFFER_MIN);
}

void out_split(struct out *from, size_t mark, size_t pins, struct out *to)
{
    size_t at = mark;

    if (mark == 0 && pins == 0) {
        out_move(to, from);
        return;
    }
    if (from->failed)
        return;
    for (size_t i = pins; i < from->pins_len; i++) {
        struct out_pin *pin = &from->pins[i];

        out_append(to, from->data + at, pin->at - at);
        at = pin->at;
        from->pinned_bytes -= pin->bytes.len;
        out_blob(to, pin->blob, pin->bytes);
    }
    out_append(to, from->data + at, from->len - at);
    from->len = mark;
    from->pins_len = pins;
}

void out_share_until(struct out *to, const struct out *from, struct out_place *place, size_t end)
{
    for (; place->pin < from->pins_len && from->pins[place->pin].at <= end; place->pin++) {
        const struct out_pin *pin = &from->pins[place->pin];

        out_append(to, from->data + place->at, pin->at - place->at);
        blob_pin(pin->blob);
        out_blob(to, pin->blob, pin->bytes);
        place->at = pin->at;
    }
    out_append(to, from->data + place->at, end - place->at);
    place->at = end;
}

void out_share(struct out *to, const struct out *from)
{
    out_share_until(to, from, &(struct out_place){0}, from->len);
}

void out_free(struct out *out)
{
    out_clear(out, 0);
    free(out->pins);
    *out = (struct out){0};
}

struct slice out_whole(struct out *out, uint8_t **copy)
{
    struct iovec parts[64];
    size_t len = out_pending(out), at = 0;

    *copy = NULL;
    if (out->pins_len == 0)
        return (struct slice){out->data, out->len};
    if ((*copy = malloc(len)) == NULL)
        return (struct slice){0};
    while (at < len) {
        int n = out_iovecs(out, parts, 64);
        size_t taken = 0;

        for (int i = 0; i < n; i++) {
            memcpy(*copy + at + taken, parts[i].iov_base, parts[i].iov_len);
            taken += parts[i].iov_len;
        }
        out_advance(out, taken);
        at += taken;
    }
    return (struct slice){*copy, len};
}
