/* options.c - parses the command line of corral-load. */
#include "bench/load/options.h"

#include "bench/load/args.h"

#include <stdio.h>
#include <stdlib.h>

static void print_more_help(void)
{
    puts("\n"
         "corral-load replay TRACE... [--name value]... - reads the keys of a trace over one connection, "
         "stores\n"
         "    the missing ones, and reports the hit ratio. It reads the same traces as corral-sim; - means\n"
         "    standard input. You can use the options that name the server, and pipeline, requests, "
         "key-size,\n"
         "    value-size, pin, pid (reports RSS), json, and those with 'replay' above. Only with --pipeline "
         "1\n"
         "    do the requests have exactly the order of the trace\n"
         "corral-load herd --help: simulates many clients that miss the same keys, and counts the queries");
}

static void to_ratio(struct load_options *o, const char *text)
{
    unsigned gets, sets;
    char rest;

    if (sscanf(text, "%u:%u%c", &gets, &sets, &rest) != 2 || gets > 1000000 || sets > 1000000 ||
        gets + sets == 0)
        arg_error("--ratio wants gets:sets such as 10:1, not '%s'", text);
    o->get_weight = gets;
    o->set_weight = sets;
}

static void to_distribution(struct load_options *o, const char *text)
{
    o->sequential = strcmp(text, "sequential") == 0;
    o->pick_kind = PICK_UNIFORM;
    if (o->sequential || strcmp(text, "uniform") == 0)
        return;
    o->pick_kind = PICK_ZIPF;
    if (strcmp(text, "zipf") == 0)
        return;
    if (strncmp(text, "zipf:", 5) != 0)
        arg_error("--distribution is uniform, zipf, zipf:EXPONENT or sequential, not '%s'", text);
    o->zipf_exponent = arg_real("distribution zipf", text + 5, 0, 5);
}

/* Returns the number of other words. */
static int read_rows(struct load_options *o, int argc, char **argv)
{
    const char *ratio = "10:1", *distribution = "zipf";
    struct read_options *trace = &o->trace_options;
    bool counts_items = false;
    const struct arg_table table = {
        "corral-load",
        "corral-load [--name value]... - sends requests to a cache server, and measures them",
        print_more_help,
        {
            {"host", "NAME", "server to load (127.0.0.1)", .text = &o->server.host},
            {"port", "PORT", "its port (6379; 11211 for the memcached protocols)", .text = &o->server.port},
            {"unix", "PATH", "its Unix socket, instead of host and port", .text = &o->server.unix_path},
            {"user", "NAME", "name to log in with (default)", .text = &o->server.user},
            {"password", "TEXT", "its password; you can also put it into CORRAL_PASSWORD",
             .secret = &o->server.password},
            {"protocol", "P", "resp, memcache (classic text) or meta (resp)", .u32 = &o->protocol,
             .choices = "resp memcache meta"},
            {"connections", "N", "number of connections of all threads together (50)", .u32 = &o->connections,
             .min = 1, .max = 100000},
            {"pipeline", "N", "how many requests a connection sends before it waits for the replies (1)",
             .u32 = &o->pipeline, .min = 1, .max = 10000},
            {"threads", "N", "threads of the generator (1)", .u32 = &o->threads, .min = 1, .max = 256},
            {"seconds", "S", "how long to measure (5, or until --requests are done); 0: do not measure",
             .real = &o->seconds, .max = 86400},
            {"requests", "N", "number of requests after which to stop", .u64 = &o->requests, .min = 1},
            {"keys", "N", "different keys (1000000)", .u32 = &o->keys, .min = 1, .max = INT32_MAX},
            {"key-size", "BYTES", "(32)", .u32 = &o->key_size, .min = 1, .max = LOAD_KEY_SIZE_MAX},
            {"key-prefix", "TEXT",
             "beginning of all keys; if no such keys were stored, all gets are misses (key:)",
             .text = &o->key_prefix},
            {"value-size", "BYTES", "(100)", .u32 = &o->value_size, .max = 512000000},
            {"values", "KIND", "letters, json, html, or random bytes that cannot be compressed (letters)",
             .u32 = &o->values, .choices = "letters random json html"},
            {"ratio", "G:S", "number of gets for a number of sets; 1:0 means only gets (10:1)",
             .text = &ratio},
            {"fill", NULL,
             "store each key that a get has missed, like an application; use it with --ratio 1:0",
             .flag = &o->fills},
            {"multiget", "N", "how many keys a get reads, with MGET, get k1 .. kN, or mg .. mg mn (1)",
             .u32 = &o->multiget, .min = 1, .max = 10000},
            {"distribution", "D", "uniform, zipf, zipf:EXPONENT or sequential (zipf:0.99)",
             .text = &distribution},
            {"ttl", "SECONDS", "time to live of the stored keys (none)", .u32 = &o->expiry.seconds, .min = 1,
             .max = 30 * 86400},
            {"expire-at", "TIME", "Unix time at which all stored keys expire, instead of --ttl",
             .u64 = &o->expiry.at, .min = 1, .max = UINT32_MAX},
            {"preload", NULL, "first store every key once, without measuring", .flag = &o->preload},
            {"rate", "R", "requests per second, on a fixed schedule; latency counts from the scheduled time",
             .real = &o->rate, .max = 1e9},
            {"seed", "N", "seed of the random numbers (1)", .u64 = &o->seed},
            {"pin", "CPU", "run only on this core", .integer = &o->pin, .max = 1023},
            {"pid", "PID", "process id of the server, to report its CPU time per request", .integer = &o->pid,
             .min = 1, .max = INT32_MAX},
            {"freeze", NULL,
             "with --pid: send SIGCONT before the requests and SIGSTOP after them, so that the server does "
             "no work "
             "that is not measured",
             .flag = &o->freezes},
            {"verify", NULL, "check that every key has its own value", .flag = &o->verify},
            {"json", NULL, "print one line of JSON instead of text", .flag = &o->json},
            {"count-items", NULL, "only print how many items the server has", .flag = &counts_items},
            {"await-empty", "SECONDS",
             "only wait until the server has no items, at most so long, and report the time",
             .real = &o->await_seconds, .max = 3600},
            {"await-from", "TIME", "with --await-empty: count the time from this Unix time on",
             .real = &o->await_from, .max = 1e11},
            {"format", "NAME",
             "replay: format of the trace: keys csv tr lis twitter oracle ibm msr weblog json recording "
             "monitor "
             "watch (detected)",
             .take = read_format, .into = trace},
            {"columns", "LIST", "replay: the columns of a table, for example time,key,-,size",
             .take = read_columns, .into = trace},
            {"ops", "LIST",
             "replay: the meaning of the operations 0, 1, 2 ..., for example put,get,delete,head",
             .take = read_ops, .into = trace},
            {"size-0", "skip|count",
             "replay: what to do with records of size 0 in oracleGeneral (skip, like libCacheSim)",
             .take = read_size_0, .into = trace},
            {"sizes-from", "FILE",
             "replay: if the trace has no sizes, take them from this Markdown table (key size, value size)",
             .text = &o->sizes_from},
        }};
    int count = args_read(&table, argc, argv);

    to_ratio(o, ratio);
    to_distribution(o, distribution);
    o->mode = counts_items ? MODE_COUNT_ITEMS : o->await_seconds >= 0 ? MODE_AWAIT_EMPTY : MODE_DRIVE;
    return count;
}

static void check_replay(const struct load_options *o)
{
    if (o->trace_count == 0)
        arg_error("replay wants a trace");
    if (o->protocol == LOAD_META)
        arg_error("replay speaks resp and memcache");
    if (o->key_size < LOAD_REPLAY_KEY_SIZE_MIN)
        arg_error("replay's keys have at least %d bytes", LOAD_REPLAY_KEY_SIZE_MIN);
}

/* Checks combinations of options. */
static void check_together(struct load_options *o)
{
    uint64_t batch;

    if (o->server.port == NULL)
        o->server.port = o->protocol == LOAD_RESP ? "6379" : "11211";
    o->server.memcache = o->protocol != LOAD_RESP;
    if (o->mode == MODE_REPLAY) {
        check_replay(o);
        return;
    }
    if (!load_data_key_fits(o->keys, o->key_size))
        arg_error("%u different keys do not fit in --key-size %u", o->keys, o->key_size);
    if (o->connections < o->threads)
        arg_error("--connections %u: each thread needs at least one", o->connections);
    if (o->keys < o->threads)
        arg_error("--keys %u: each thread needs at least one", o->keys);
    batch = (uint64_t)o->pipeline * o->multiget * (o->value_size + o->key_size + 64);
    if (batch > UINT64_C(1) << 30)
        arg_error("--pipeline times --multiget times the sizes is over 1 GiB on one connection");
    if (o->fills && o->multiget > 1)
        arg_error("--fill does not work with --multiget");
    if (o->freezes && o->pid == 0)
        arg_error("--freeze needs --pid");
    if (o->rate > 0 && o->seconds <= 0 && o->requests == 0)
        arg_error("--rate needs --seconds or --requests");
    if (o->seconds < 0)
        o->seconds = o->requests > 0 ? 0 : 5;
}

void load_options_read(struct load_options *o, int argc, char **argv)
{
    int count;

    *o = (struct load_options){
        .server = {.host = "127.0.0.1", .password = getenv("CORRAL_PASSWORD")},
        .connections = 50,
        .pipeline = 1,
        .threads = 1,
        .seconds = -1,
        .keys = 1000000,
        .key_size = 32,
        .value_size = 100,
        .key_prefix = "key:",
        .multiget = 1,
        .zipf_exponent = 0.99,
        .seed = 1,
        .pin = -1,
        .await_seconds = -1,
    };
    count = read_rows(o, argc, argv);
    if (count > 0 && strcmp(argv[0], "replay") != 0)
        arg_error("what is '%s'?", argv[0]);
    if (count > 0) {
        o->mode = MODE_REPLAY;
        o->traces = argv + 1;
        o->trace_count = (unsigned)count - 1;
    }
    check_together(o);
}
