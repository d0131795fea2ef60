/* hot_keys_commands.c - HOTKEYS: shows the most used keys, like in redis 8.6 and Valkey 9.2.
 *
 * START begins a session, and GET shows its results. Without a session, GET shows the rates that the option
 * hotkeys-top-k measures. */
#include <stdlib.h>

#include "server/core/stats/hot_keys.h"
#include "server/core/state.h"
#include "server/command/handlers.h"

enum {
    DURATION_MAX_S = 1000000,
    COUNT_DEFAULT = 10,
    NS_PER_US = 1000,
    MS_PER_S = 1000,
};

/* ---- START ---- */

/* The arguments of START that were not read yet. */
struct words {
    struct slice *at;
    uint32_t left;
};

static bool next_is(const struct words *w, const char *text)
{
    return w->left > 0 && slice_is(w->at[0], text);
}

static void skip(struct words *w, uint32_t n)
{
    w->at += n;
    w->left -= n;
}

static bool read_number(struct exec *x, struct words *w, int64_t min, int64_t max, int64_t *value,
                        const char *why_not)
{
    if (w->left == 0 || !slice_to_i64(w->at[0], value) || *value < min || *value > max)
        return reply_error(x, "ERR %s", why_not);
    skip(w, 1);
    return true;
}

/* Unknown metrics are ignored if there is at least one that is known. */
static bool read_metrics(struct exec *x, struct words *w, struct hot_wanted *wanted)
{
    int64_t metrics;

    if (w->left < 2 || !next_is(w, "metrics"))
        return reply_error(x, "ERR METRICS parameter is required");
    skip(w, 1);
    if (!read_number(x, w, 1, 2, &metrics, "METRICS count must be > 0 and <= 2"))
        return false;
    for (; metrics > 0 && w->left > 0; metrics--, skip(w, 1)) {
        bool *metric = next_is(w, "cpu") ? &wanted->time : next_is(w, "net") ? &wanted->bytes : NULL;

        if (metric != NULL && *metric)
            return reply_error(x, "ERR METRICS %s defined more than once!",
                               metric == &wanted->time ? "CPU" : "NET");
        if (metric != NULL)
            *metric = true;
    }
    if (metrics > 0)
        return reply_error(x, "ERR METRICS count does not match number of metric types provided");
    if (!wanted->time && !wanted->bytes)
        reply_error(x, "ERR METRICS no valid metrics passed. Supported: CPU|NET");
    return wanted->time || wanted->bytes;
}

static bool read_slots(struct exec *x, struct words *w, struct hot_wanted *wanted)
{
    int64_t count, slot;

    if (!option_live(x->options, cluster_enabled))
        return reply_error(x, "ERR SLOTS parameter cannot be used in non-cluster mode");
    if (wanted->some_slots)
        return reply_error(x, "ERR SLOTS parameter already specified");
    wanted->some_slots = true;
    if (!read_number(x, w, 1, SLOTS, &count, "SLOTS count must be between 1 and 16384"))
        return false;
    if (w->left < (uint64_t)count)
        return reply_error(x, "ERR not enough slot numbers provided");
    for (; count > 0; count--) {
        if (!read_number(x, w, 0, SLOTS - 1, &slot, "Invalid or out of range slot"))
            return false;
        if (wanted->slots[slot / 64] >> slot % 64 & 1)
            return reply_error(x, "ERR duplicate slot number");
        wanted->slots[slot / 64] |= UINT64_C(1) << slot % 64;
    }
    return true;
}

static bool read_option(struct exec *x, struct words *w, struct hot_wanted *wanted)
{
    int64_t value;
    bool ok;

    if (w->left < 2)
        return reply_syntax_error(x);
    skip(w, 1);
    if (slice_is(w->at[-1], "count")) {
        ok = read_number(x, w, 1, HOT_KEYS_SESSION_MAX, &value, "COUNT must be between 1 and 64");
        wanted->count = ok ? (unsigned)value : 0;
    } else if (slice_is(w->at[-1], "duration")) {
        ok = read_number(x, w, 0, DURATION_MAX_S, &value, "DURATION must be between 0 and 1000000");
        wanted->duration_ms = ok ? value * MS_PER_S : 0;
    } else if (slice_is(w->at[-1], "sample")) {
        ok = read_number(x, w, 1, INT32_MAX, &value, "SAMPLE ratio must be positive");
        wanted->sample = ok ? (uint32_t)value : 0;
    } else if (slice_is(w->at[-1], "slots")) {
        ok = read_slots(x, w, wanted);
    } else {
        reply_syntax_error(x);
        ok = false;
    }
    return ok;
}

static void start(struct exec *x, struct request *rq)
{
    struct words words = {rq->argv + 2, rq->argc - 2};
    struct hot_wanted wanted = {.count = COUNT_DEFAULT, .sample = 1};

    if (hot_keys_session(x).active) {
        reply_error(x, "ERR hotkey tracking session already in progress");
        return;
    }
    if (!read_metrics(x, &words, &wanted))
        return;
    while (words.left > 0) {
        if (!read_option(x, &words, &wanted))
            return;
    }
    if (hot_keys_start(x, &wanted))
        reply_ok(x);
    else
        reply_error(x, "ERR out of memory");
}

/* ---- GET ---- */

static void reply_pair(struct exec *x, const char *name, int64_t value)
{
    reply_text(x, name);
    reply_integer(x, value);
}

static bool has_slot(const struct hot_wanted *wanted, unsigned slot)
{
    return !wanted->some_slots || (wanted->slots[slot / 64] >> slot % 64 & 1);
}

/* Replies with ranges of slots, for example [5] [7, 9]. */
static void reply_slots(struct exec *x, const struct hot_wanted *wanted)
{
    size_t mark, ranges = 0;
    unsigned end;

    reply_text(x, "selected-slots");
    mark = reply_array_open(x);
    for (unsigned slot = 0; slot < SLOTS; slot = end + 1) {
        end = slot;
        if (!has_slot(wanted, slot))
            continue;
        while (end + 1 < SLOTS && has_slot(wanted, end + 1))
            end++;
        reply_array(x, end > slot ? 2 : 1);
        reply_integer(x, slot);
        if (end > slot)
            reply_integer(x, end);
        ranges++;
    }
    reply_array_close(x, mark, ranges);
}

static void reply_heaviest(struct exec *x, bool by_time)
{
    struct top_key keys[HOT_KEYS_SESSION_MAX];
    unsigned n = hot_keys_heaviest(x, by_time, keys);

    reply_text(x, by_time ? "by-cpu-time-us" : "by-net-bytes");
    reply_array(x, 2 * (size_t)n);
    for (unsigned i = 0; i < n; i++) {
        reply_bulk(x, keys[i].name);
        reply_integer(x, (int64_t)(by_time ? keys[i].weight / NS_PER_US : keys[i].weight));
    }
}

static void reply_session(struct exec *x, const struct hot_session *s)
{
    const struct hot_wanted *w = &s->wanted;
    struct hot_totals t = hot_keys_totals(x);
    bool parts = w->some_slots && w->sample > 1;

    reply_array(x, 1);
    reply_map(x, 7 + 2u * w->some_slots + 2u * parts + 3u * w->time + 2u * w->bytes);
    reply_pair(x, "tracking-active", s->active);
    reply_pair(x, "sample-ratio", w->sample);
    reply_slots(x, w);
    if (parts)
        reply_pair(x, "sampled-commands-selected-slots-us", (int64_t)(t.sampled_ns / NS_PER_US));
    if (w->some_slots)
        reply_pair(x, "all-commands-selected-slots-us", (int64_t)(t.selected_ns / NS_PER_US));
    reply_pair(x, "all-commands-all-slots-us", (int64_t)(t.ns / NS_PER_US));
    if (parts)
        reply_pair(x, "net-bytes-sampled-commands-selected-slots", (int64_t)t.sampled_bytes);
    if (w->some_slots)
        reply_pair(x, "net-bytes-all-commands-selected-slots", (int64_t)t.selected_bytes);
    reply_pair(x, "net-bytes-all-commands-all-slots", (int64_t)t.bytes);
    reply_pair(x, "collection-start-time-unix-ms", s->began_unix_ms);
    reply_pair(x, "collection-duration-ms", s->lasted_ms);
    if (w->time) {
        reply_pair(x, "total-cpu-time-user-ms", s->user_ms);
        reply_pair(x, "total-cpu-time-sys-ms", s->system_ms);
    }
    if (w->bytes)
        reply_pair(x, "total-net-bytes", (int64_t)(t.sampled_bytes * w->sample));
    if (w->time)
        reply_heaviest(x, true);
    if (w->bytes)
        reply_heaviest(x, false);
}

static void reply_rates(struct exec *x)
{
    unsigned most = (unsigned)option_live(x->options, hotkeys_top_k), n;
    struct top_key *keys = calloc(most, sizeof *keys);

    n = keys != NULL ? hot_keys_rates(x, keys, most) : 0;
    reply_array(x, n);
    for (unsigned i = 0; i < n; i++) {
        reply_map(x, 3);
        reply_text(x, "key");
        reply_bulk(x, keys[i].name);
        reply_pair(x, "db", keys[i].db);
        reply_pair(x, "qps", (int64_t)keys[i].weight);
    }
    free(keys);
}

static void get(struct exec *x, struct request *rq)
{
    struct hot_session s = hot_keys_session(x);

    (void)rq;
    if (s.known)
        reply_session(x, &s);
    else if (option_live(x->options, hotkeys_top_k) > 0)
        reply_rates(x);
    else
        reply_null(x);
}

/* ---- STOP, RESET ---- */

static void stop(struct exec *x, struct request *rq)
{
    (void)rq;
    if (!hot_keys_session(x).active) {
        reply_null(x);
        return;
    }
    hot_keys_stop(x);
    reply_ok(x);
}

static void reset(struct exec *x, struct request *rq)
{
    (void)rq;
    if (hot_keys_session(x).active) {
        reply_error(x, "ERR hotkey tracking session in progress, stop tracking first");
        return;
    }
    hot_keys_forget(x);
    reply_ok(x);
}

static const struct subcommand hotkeys_subcommands[] = {
    {"start", "hotkeys|start", -2, start},
    {"stop", "hotkeys|stop", 2, stop},
    {"get", "hotkeys|get", 2, get},
    {"reset", "hotkeys|reset", 2, reset},
    {0},
};
static const char *const hotkeys_help[] = {
    "START METRICS <count> [CPU] [NET] [COUNT <keys>] [DURATION <seconds>]",
    "      [SAMPLE <ratio>] [SLOTS <count> <slot> ...]",
    "    Starts to find the keys that use most CPU time or network traffic.",
    "STOP",
    "    Stops this. GET still returns the results.",
    "GET",
    "    Returns the results. Without START, returns the most used keys if",
    "    hotkeys-top-k is set.",
    "RESET",
    "    Deletes the results.",
    NULL,
};

const struct command_family hotkeys_family = {"HOTKEYS", "hotkeys|help", hotkeys_subcommands, hotkeys_help};
