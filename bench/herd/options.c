/* options.c - parses the command line of `corral-load herd`. */
#include "bench/herd/options.h"

#include "bench/herd/truth.h"
#include "bench/load/args.h"
#include "bench/load/data.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void to_drivers(struct herd_options *o, const char *text)
{
    const char *list = strcmp(text, "mixed") == 0 ? "plain-resp,plain-text,getlease,lease-get" : text;

    for (const char *at = list;; at++) {
        struct slice name = {(const uint8_t *)at, strcspn(at, ",")};

        if (o->driver_count == HERD_DRIVERS_MAX)
            arg_error("--driver takes at most %d", HERD_DRIVERS_MAX);
        if (!herd_driver_named(name, &o->drivers[o->driver_count++]))
            arg_error(
                "--driver knows plain-resp, plain-text, meta, meta-blind, lease-get, getlease, lock and "
                "mixed, not '%.*s'",
                (int)name.len, at);
        at += name.len;
        if (*at == '\0')
            return;
    }
}

static void read_rows(struct herd_options *o, int argc, char **argv)
{
    enum { DAY_MS = 86400000 };
    double ttl = 2;
    const struct arg_table table = {
        "corral-load herd",
        "corral-load herd [--name value]... - simulates many clients that read the same keys, and counts the "
        "queries that reach the database",
        NULL,
        {
            {"driver", "D[,D...]",
             "plain-resp, plain-text, lock, meta, meta-blind, lease-get, getlease, or several (plain-resp)",
             .text = &o->driver_text},
            {"host", "NAME", "the server (127.0.0.1)", .text = &o->host},
            {"port", "PORT", "its RESP port (6379)", .text = &o->port},
            {"memcache-port", "PORT", "its memcached port (11211)", .text = &o->memcache_port},
            {"user", "NAME", "name to log in with (default)", .text = &o->user},
            {"password", "TEXT", "its password; you can also put it into CORRAL_PASSWORD",
             .secret = &o->password},
            {"clients", "N", "number of clients that read (1000)", .u32 = &o->clients, .min = 1,
             .max = 50000},
            {"keys", "N", "different keys (10)", .u32 = &o->keys, .min = 1, .max = 1000000},
            {"zipf", "EXPONENT", "how much more some keys are read than others (0: not at all)",
             .real = &o->zipf, .max = 5},
            {"seconds", "S", "for how long clients begin new reads (10; with --reads at most 60)",
             .real = &o->seconds, .max = 86400},
            {"reads", "N", "number of reads after which a client stops (0: it stops when the time is up)",
             .u64 = &o->reads},
            {"think-ms", "MS", "average pause between two reads of a client (100)", .u64 = &o->think_ms,
             .max = DAY_MS},
            {"ramp-ms", "MS", "time in which the clients begin (0: all at once)", .u64 = &o->ramp_ms,
             .max = DAY_MS},
            {"fill-ms", "MS", "how long the database needs for a query (100)", .u64 = &o->fill_ms,
             .max = DAY_MS},
            {"fill-jitter", "X", "by which part this time varies at random, for example 0.5 (0)",
             .real = &o->fill_jitter, .max = 1},
            {"ttl", "SECONDS",
             "time to live of the stored values; 0: none. memcached needs a whole number (2)", .real = &ttl,
             .max = 2592000},
            {"grace-ms", "MS", "getlease: for how long readers may get an expired value (0)",
             .u64 = &o->plan.grace_ms, .max = DAY_MS},
            {"stale", NULL, "readers that may not load the key accept values that the server marks as old",
             .flag = &o->plan.takes_stale},
            {"update-rate", "R", "how many keys change in the database per second (0)",
             .real = &o->update_rate, .max = 1e6},
            {"update", "HOW",
             "what happens to the key after a change: delete, invalidate (getlease, meta) or set (delete)",
             .u32 = &o->plan.update, .choices = "delete invalidate set"},
            {"kill-filler", "P", "share of the queries during which the client dies (0)", .real = &o->kill,
             .max = 1},
            {"kill-first", "N", "clients also die during the first N queries (0)", .u64 = &o->kill_first},
            {"poll-ms", "MS", "how long a client that must wait pauses before it reads again (20)",
             .u64 = &o->poll_ms, .min = 1, .max = DAY_MS},
            {"wait-ms", "MS",
             "getlease: its argument WAIT; 0: clients read again every --poll-ms instead (1000)",
             .u64 = &o->plan.wait_ms, .max = DAY_MS},
            {"lease-ms", "MS",
             "how long a lock (PX) or a meta item without a value (N, whole seconds) lasts (3000)",
             .u64 = &o->plan.lease_ms, .min = 1, .max = DAY_MS},
            {"unlock", "HOW", "how a lock is released: del, delifeq, eval (del)", .u32 = &o->plan.unlock,
             .choices = "del delifeq eval"},
            {"key-size", "BYTES", "(24)", .u32 = &o->key_size, .min = 1, .max = LOAD_KEY_SIZE_MAX},
            {"key-prefix", "TEXT", "beginning of all keys (herd:)", .text = &o->key_prefix},
            {"value-size", "BYTES", "(200)", .u32 = &o->value_size, .min = 1, .max = 1000000},
            {"resp3", NULL, "use RESP3", .flag = &o->resp3},
            {"seed", "N", "seed of the random numbers (1)", .u64 = &o->seed},
            {"pin", "CPU", "run only on this core", .integer = &o->pin, .max = 1023},
            {"json", NULL, "print one line of JSON instead of text", .flag = &o->json},
        }};

    if (args_read(&table, argc, argv) > 0)
        arg_error("what is '%s'?", argv[0]);
    to_drivers(o, o->driver_text);
    o->plan.ttl_ms = (uint64_t)llround(ttl * 1000);
}

/* Checks combinations of options. */
static void check_together(struct herd_options *o)
{
    bool memcache = false;

    for (uint32_t i = 0; i < o->driver_count; i++) {
        memcache |= herd_driver_dialect(o->drivers[i]) == HERD_MEMCACHE;
        if (o->update_rate > 0 && !herd_driver_can_update(o->drivers[i], o->plan.update))
            arg_error("%s cannot --update invalidate", herd_driver_name(o->drivers[i]));
    }
    if (memcache && o->plan.ttl_ms % 1000 != 0)
        arg_error("--ttl must be whole seconds for memcached's clients");
    if (!load_data_key_fits(o->keys, o->key_size))
        arg_error("%u different keys do not fit in --key-size %u", o->keys, o->key_size);
    if (o->value_size < herd_value_size_min(o->key_size))
        arg_error("--value-size must be at least %u, for the key and a version",
                  herd_value_size_min(o->key_size));
    if ((uint64_t)o->clients * o->value_size > UINT64_C(1) << 30)
        arg_error("--clients times --value-size is over 1 GiB");
    if (o->seconds < 0)
        o->seconds = o->reads > 0 ? 60 : 10;
}

void herd_options_read(struct herd_options *o, int argc, char **argv)
{
    *o = (struct herd_options){
        .host = "127.0.0.1",
        .port = "6379",
        .memcache_port = "11211",
        .password = getenv("CORRAL_PASSWORD"),
        .driver_text = "plain-resp",
        .clients = 1000,
        .keys = 10,
        .key_size = 24,
        .value_size = 200,
        .key_prefix = "herd:",
        .seconds = -1,
        .think_ms = 100,
        .fill_ms = 100,
        .poll_ms = 20,
        .plan = {.lease_ms = 3000, .wait_ms = 1000},
        .seed = 1,
        .pin = -1,
    };
    read_rows(o, argc, argv);
    check_together(o);
}
