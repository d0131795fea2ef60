/* options.c - parses the command line of corral-load. */
#include "bench/load/options.h"

#include "bench/load/args.h"

#include <stdio.h>
#include <stdlib.h>

enum option_id {
    OPT_HOST = 256,
    OPT_PORT,
    OPT_UNIX,
    OPT_USER,
    OPT_PASSWORD,
    OPT_PROTOCOL,
    OPT_CONNECTIONS,
    OPT_PIPELINE,
    OPT_THREADS,
    OPT_SECONDS,
    OPT_REQUESTS,
    OPT_KEYS,
    OPT_KEY_SIZE,
    OPT_KEY_PREFIX,
    OPT_VALUE_SIZE,
    OPT_VALUES,
    OPT_RATIO,
    OPT_FILL,
    OPT_MULTIGET,
    OPT_DISTRIBUTION,
    OPT_TTL,
    OPT_EXPIRE_AT,
    OPT_PRELOAD,
    OPT_RATE,
    OPT_SEED,
    OPT_PIN,
    OPT_PID,
    OPT_FREEZE,
    OPT_VERIFY,
    OPT_JSON,
    OPT_COUNT_ITEMS,
    OPT_AWAIT_EMPTY,
    OPT_AWAIT_FROM,
    OPT_FORMAT,
    OPT_COLUMNS,
    OPT_OPS,
    OPT_SIZE_0,
    OPT_SIZES_FROM,
    OPT_HELP
};

static const struct arg_row ROWS[] = {
    {OPT_HOST, "host", "NAME", "server to load (127.0.0.1)"},
    {OPT_PORT, "port", "PORT", "its port (6379; 11211 for the memcached protocols)"},
    {OPT_UNIX, "unix", "PATH", "its Unix socket, instead of host and port"},
    {OPT_USER, "user", "NAME", "name to log in with (default)"},
    {OPT_PASSWORD, "password", "TEXT", "its password; you can also put it into CORRAL_PASSWORD"},
    {OPT_PROTOCOL, "protocol", "P", "resp, memcache (classic text) or meta (resp)"},
    {OPT_CONNECTIONS, "connections", "N", "number of connections of all threads together (50)"},
    {OPT_PIPELINE, "pipeline", "N",
     "how many requests a connection sends before it waits for the replies (1)"},
    {OPT_THREADS, "threads", "N", "threads of the generator (1)"},
    {OPT_SECONDS, "seconds", "S", "how long to measure (5, or until --requests are done); 0: do not measure"},
    {OPT_REQUESTS, "requests", "N", "number of requests after which to stop"},
    {OPT_KEYS, "keys", "N", "different keys (1000000)"},
    {OPT_KEY_SIZE, "key-size", "BYTES", "(32)"},
    {OPT_KEY_PREFIX, "key-prefix", "TEXT",
     "beginning of all keys; if no such keys were stored, all gets are misses (key:)"},
    {OPT_VALUE_SIZE, "value-size", "BYTES", "(100)"},
    {OPT_VALUES, "values", "KIND",
     "letters, json, html, or random bytes that cannot be compressed (letters)"},
    {OPT_RATIO, "ratio", "G:S", "number of gets for a number of sets; 1:0 means only gets (10:1)"},
    {OPT_FILL, "fill", NULL,
     "store each key that a get has missed, like an application; use it with --ratio 1:0"},
    {OPT_MULTIGET, "multiget", "N", "how many keys a get reads, with MGET, get k1 .. kN, or mg .. mg mn (1)"},
    {OPT_DISTRIBUTION, "distribution", "D", "uniform, zipf, zipf:EXPONENT or sequential (zipf:0.99)"},
    {OPT_TTL, "ttl", "SECONDS", "time to live of the stored keys (none)"},
    {OPT_EXPIRE_AT, "expire-at", "TIME", "Unix time at which all stored keys expire, instead of --ttl"},
    {OPT_PRELOAD, "preload", NULL, "first store every key once, without measuring"},
    {OPT_RATE, "rate", "R",
     "requests per second, on a fixed schedule; latency counts from the scheduled time"},
    {OPT_SEED, "seed", "N", "seed of the random numbers (1)"},
    {OPT_PIN, "pin", "CPU", "run only on this core"},
    {OPT_PID, "pid", "PID", "process id of the server, to report its CPU time per request"},
    {OPT_FREEZE, "freeze", NULL,
     "with --pid: send SIGCONT before the requests and SIGSTOP after them, so that the server does no work "
     "that is not measured"},
    {OPT_VERIFY, "verify", NULL, "check that every key has its own value"},
    {OPT_JSON, "json", NULL, "print one line of JSON instead of text"},
    {OPT_COUNT_ITEMS, "count-items", NULL, "only print how many items the server has"},
    {OPT_AWAIT_EMPTY, "await-empty", "SECONDS",
     "only wait until the server has no items, at most so long, and report the time"},
    {OPT_AWAIT_FROM, "await-from", "TIME", "with --await-empty: count the time from this Unix time on"},
    {OPT_FORMAT, "format", "NAME",
     "replay: format of the trace: keys csv tr lis twitter oracle ibm msr weblog json recording monitor "
     "watch (detected)"},
    {OPT_COLUMNS, "columns", "LIST", "replay: the columns of a table, for example time,key,-,size"},
    {OPT_OPS, "ops", "LIST",
     "replay: the meaning of the operations 0, 1, 2 ..., for example put,get,delete,head"},
    {OPT_SIZE_0, "size-0", "skip|count",
     "replay: what to do with records of size 0 in oracleGeneral (skip, like libCacheSim)"},
    {OPT_SIZES_FROM, "sizes-from", "FILE",
     "replay: if the trace has no sizes, take them from this Markdown table (key size, value size)"},
    {OPT_HELP, "help", NULL, "print this text"},
};

static const struct arg_table TABLE = {"corral-load", ROWS, sizeof ROWS / sizeof ROWS[0]};

static _Noreturn void print_help(void)
{
    args_print_help(&TABLE, "sends requests to a cache server, and measures them");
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
    exit(0);
}

static enum load_protocol to_protocol(const char *text)
{
    if (strcmp(text, "resp") == 0)
        return LOAD_RESP;
    if (strcmp(text, "memcache") == 0)
        return LOAD_MEMCACHE;
    if (strcmp(text, "meta") == 0)
        return LOAD_META;
    arg_error("--protocol is resp, memcache or meta, not '%s'", text);
}

static enum text_kind to_text_kind(const char *text)
{
    static const char *const names[] = {
        [TEXT_LETTERS] = "letters", [TEXT_RANDOM] = "random", [TEXT_JSON] = "json", [TEXT_HTML] = "html"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(text, names[i]) == 0)
            return (enum text_kind)i;
    arg_error("--values is letters, json, html or random, not '%s'", text);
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
    o->zipf_exponent = arg_real("distribution zipf", text + 5, 5);
}

static void take_option(void *into, int id, const char *name, const char *value)
{
    struct load_options *o = into;

    switch ((enum option_id)id) {
    case OPT_HOST: o->server.host = value; return;
    case OPT_PORT: o->server.port = value; return;
    case OPT_UNIX: o->server.unix_path = value; return;
    case OPT_USER: o->server.user = value; return;
    case OPT_PASSWORD: o->server.password = arg_secret(value); return;
    case OPT_PROTOCOL: o->protocol = to_protocol(value); return;
    case OPT_CONNECTIONS: o->connections = (uint32_t)arg_number(name, value, 1, 100000); return;
    case OPT_PIPELINE: o->pipeline = (uint32_t)arg_number(name, value, 1, 10000); return;
    case OPT_THREADS: o->threads = (uint32_t)arg_number(name, value, 1, 256); return;
    case OPT_SECONDS: o->seconds = arg_real(name, value, 86400); return;
    case OPT_REQUESTS: o->requests = arg_number(name, value, 1, UINT64_MAX / 2); return;
    case OPT_KEYS: o->keys = (uint32_t)arg_number(name, value, 1, INT32_MAX); return;
    case OPT_KEY_SIZE: o->key_size = (uint32_t)arg_number(name, value, 1, LOAD_KEY_SIZE_MAX); return;
    case OPT_KEY_PREFIX: o->key_prefix = value; return;
    case OPT_VALUE_SIZE: o->value_size = (uint32_t)arg_number(name, value, 0, 512000000); return;
    case OPT_VALUES: o->values = to_text_kind(value); return;
    case OPT_FILL: o->fills = true; return;
    case OPT_FREEZE: o->freezes = true; return;
    case OPT_RATIO: to_ratio(o, value); return;
    case OPT_MULTIGET: o->multiget = (uint32_t)arg_number(name, value, 1, 10000); return;
    case OPT_DISTRIBUTION: to_distribution(o, value); return;
    case OPT_TTL: o->expiry.seconds = (uint32_t)arg_number(name, value, 1, 30 * 86400); return;
    case OPT_EXPIRE_AT: o->expiry.at = arg_number(name, value, 1, UINT32_MAX); return;
    case OPT_PRELOAD: o->preload = true; return;
    case OPT_RATE: o->rate = arg_real(name, value, 1e9); return;
    case OPT_SEED: o->seed = arg_number(name, value, 0, UINT64_MAX / 2); return;
    case OPT_PIN: o->pin = (int)arg_number(name, value, 0, 1023); return;
    case OPT_PID: o->pid = (pid_t)arg_number(name, value, 1, INT32_MAX); return;
    case OPT_VERIFY: o->verify = true; return;
    case OPT_JSON: o->json = true; return;
    case OPT_COUNT_ITEMS: o->mode = MODE_COUNT_ITEMS; return;
    case OPT_AWAIT_EMPTY:
        o->mode = MODE_AWAIT_EMPTY;
        o->await_seconds = arg_real(name, value, 3600);
        return;
    case OPT_AWAIT_FROM: o->await_from = arg_real(name, value, 1e11); return;
    case OPT_FORMAT:
        if (!read_format(value, &o->trace_options.format))
            exit(2);
        return;
    case OPT_COLUMNS:
        if (!read_columns(value, &o->trace_options))
            exit(2);
        return;
    case OPT_OPS:
        if (!read_ops(value, &o->trace_options))
            exit(2);
        return;
    case OPT_SIZE_0:
        if (!read_size_0(value, &o->trace_options))
            exit(2);
        return;
    case OPT_SIZES_FROM: o->sizes_from = value; return;
    case OPT_HELP: print_help();
    }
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
    int at;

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
        .get_weight = 10,
        .set_weight = 1,
        .multiget = 1,
        .pick_kind = PICK_ZIPF,
        .zipf_exponent = 0.99,
        .seed = 1,
        .pin = -1,
    };
    at = args_read(&TABLE, argc, argv, take_option, o);
    if (at < argc && strcmp(argv[at], "replay") == 0) {
        o->mode = MODE_REPLAY;
        o->traces = argv + at + 1;
        o->trace_count = (unsigned)(argc - at - 1);
    } else {
        args_no_more(argc, argv, at);
    }
    check_together(o);
}
