#include "bench/sim/options.h"
#include "bench/load/args.h"
#include "bench/sim/belady.h"
#include "bench/sim/parameters.h"
#include "bench/sim/policy_file.h"
#include "bench/sim/replay.h"
#include "bench/sim/trace_files.h"
#include "bench/sim/trial.h"
#include "server/options/options_table.h"

#include <ctype.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { CURVE_SIZES = 20 };

static const char intro[] =
    "usage: corral-sim TRACE... [option]...\n"
    "\n"
    "Replays a trace of requests with several eviction policies and cache sizes, and prints how\n"
    "many reads miss, and which maxmemory and maxmemory-policy to choose. TRACE is a file of 'corral\n"
    "record', the output of MONITOR, a web server's log or a table, also compressed, or - for\n"
    "standard input. Several files are read as one. Defaults are in brackets. If you have no trace,\n"
    "try: corral-sim --workload all\n"
    "\n"
    "If TRACE is a directory, each file in it is a trace of its own. The result then has the mean and\n"
    "worst regret of each policy, its CPU time and its memory, at the sizes 1%,3%,10%,30%.";

const struct evict_type sim_optimum = {.name = "optimum"};

static const struct evict_type *const oracles[] = {&replay_auto, &sim_belady, &sim_beladysize};
enum { ORACLES = sizeof(oracles) / sizeof(oracles[0]) };

[[noreturn]] static void refuse(const char *option, const char *value, const char *what)
{
    arg_error("%s '%s': %s", option, value, what);
}

static void print_more_help(void)
{
    const struct evict_type *type;

    printf("\npolicies: ");
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++)
        printf("%s ", type->name);
    for (unsigned i = 0; i < ORACLES; i++)
        printf("%s ", oracles[i]->name);
    printf("optimum wtinylfu-doorkeeper\n"); /* a variant of wtinylfu: see evict.h */
    printf("\nparameters, with their defaults:\n");
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++)
        parameters_list(stdout, type);
}

/* Compares a name with what the user has typed, whatever its case, hyphens and blanks: S3-FIFO is s3fifo. */
static bool is_name(const char *name, const char *typed, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        name += *name == '-';
        if (strchr("-_ ", typed[i]) == NULL && tolower((unsigned char)typed[i]) != *name++)
            return false;
    }
    return *name == '\0';
}

static const struct evict_type *find_policy(const char *typed, size_t len)
{
    static const char prefix[] = "allkeys-"; /* as in maxmemory-policy */
    const struct evict_type *type;

    if (strncasecmp(typed, prefix, strlen(prefix)) == 0) {
        typed += strlen(prefix);
        len -= strlen(prefix);
    }
    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++)
        if (is_name(type->name, typed, len))
            return type;
    for (unsigned i = 0; i < ORACLES; i++)
        if (is_name(oracles[i]->name, typed, len))
            return oracles[i];
    if (is_name("wtinylfu-doorkeeper", typed, len))
        return evict_type_find("wtinylfu-doorkeeper");
    if (is_name("default", typed, len))
        return default_policy();
    if (is_name("2q", typed, len))
        return evict_type_find("twoq");
    return is_name(sim_optimum.name, typed, len) ? &sim_optimum : NULL;
}

/* Returns the length of the path before its parameters, or 0 if this is no C file. */
static size_t path_length(const char *typed)
{
    for (const char *at = typed; (at = strstr(at, ".c")) != NULL; at++)
        if (at[2] == '\0' || at[2] == ':')
            return (size_t)(at + 2 - typed);
    return 0;
}

static bool is_name_taken(const struct sim_options *o, const char *name)
{
    for (unsigned i = 0; i < o->policy_count; i++)
        if (strcmp(o->policies[i]->name, name) == 0)
            return true;
    return false;
}

/* A file goes by its own name, or by its path if another policy has that name. */
static bool load_variant(const struct sim_options *o, struct variant *variant, const char *typed, size_t len)
{
    const char *home =
        strncmp(typed, "~/", 2) == 0 ? getenv("HOME") : NULL; /* no shell does this in a list */
    const struct evict_type *type;
    char path[PATH_MAX];

    if (home != NULL)
        snprintf(path, sizeof(path), "%s%.*s", home, (int)len - 1, typed + 1);
    else
        snprintf(path, sizeof(path), "%.*s", (int)len, typed);
    if ((type = policy_file_load(path)) == NULL || !variant_make(variant, type, basename(path), typed + len))
        return false;
    return !is_name_taken(o, variant->name) || variant_make(variant, type, path, typed + len);
}

/* Returns the next policy of the list. Prints an error and returns NULL if it cannot be used. */
static const struct evict_type *parse_policy(const struct sim_options *o, const char *typed)
{
    static struct variant variants[POLICIES_MAX + 1];
    static struct checked_type wrappers[POLICIES_MAX + 1];
    struct variant *variant = &variants[o->policy_count];
    struct checked_type *wrapper = &wrappers[o->policy_count];
    size_t len = path_length(typed);
    const struct evict_type *type;

    if (len > 0) {
        if (!load_variant(o, variant, typed, len))
            return NULL;
        return checked_wrap(wrapper, &variant->type) && trial_passes(wrapper) ? &wrapper->type : NULL;
    }
    len = strcspn(typed, ":");
    if ((type = find_policy(typed, len)) == NULL)
        refuse("--policies", typed,
               memchr(typed, '=', len) != NULL
                   ? "write a colon before each parameter, as in s3fifo:small=0.05:promote=1"
                   : "no such policy");
    if (typed[len] == '\0')
        return type;
    return variant_make(variant, type, type->name, typed + len) ? &variant->type : NULL;
}

/* If `type` is NULL, the reason was already printed. */
static void add_policy(struct sim_options *o, const struct evict_type *type)
{
    if (type == NULL)
        exit(2);
    if (o->policy_count == POLICIES_MAX)
        refuse("--policies", type->name, "too many policies");
    o->policies[o->policy_count++] = type;
}

/* Leaves out the policy ttl, because most traces have no times to live. */
static void add_served_policies(struct sim_options *o)
{
    const struct evict_type *type;

    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++)
        if (strcmp(type->name, "ttl") != 0)
            add_policy(o, type);
    add_policy(o, &replay_auto);
}

/* Copies the next word of a list with commas, without blanks around it. Returns false after the last one. */
static bool next_word(const char **rest, char word[PATH_MAX])
{
    size_t len;
    struct field trimmed;

    if (*rest == NULL)
        return false;
    len = strcspn(*rest, ",");
    trimmed = field_trim((struct field){*rest, len});
    snprintf(word, PATH_MAX, "%.*s", (int)trimmed.len, trimmed.at);
    *rest = (*rest)[len] != '\0' ? *rest + len + 1 : NULL;
    return true;
}

static void parse_policies(struct sim_options *o, const char *text)
{
    for (char word[PATH_MAX]; next_word(&text, word);) {
        if (strcasecmp(word, "all") != 0) {
            add_policy(o, parse_policy(o, word));
            continue;
        }
        add_served_policies(o);
        add_policy(o, &sim_belady);
        add_policy(o, &sim_beladysize);
    }
}

/* The workloads keep the order of their table, and each one runs only once. */
static void parse_workloads(struct sim_options *o, const char *text)
{
    bool is_chosen[WORKLOADS] = {false};

    for (char word[PATH_MAX]; next_word(&text, word);) {
        bool is_known = false;

        for (unsigned i = 0; i < WORKLOADS; i++)
            if (is_name("all", word, strlen(word)) || is_name(workloads[i].name, word, strlen(word)))
                is_known = is_chosen[i] = true;
        if (!is_known)
            refuse("--workload", word, "no such workload");
    }
    for (unsigned i = 0; i < WORKLOADS; i++)
        if (is_chosen[i])
            o->workloads[o->workload_count++] = &workloads[i];
}

/* Converts "64mb" to bytes, or returns 0. A number without a unit stays unchanged. The units are those of a
 * node, so 1g is less than 1gb. Unlike there, the number may have decimals. */
static uint64_t parse_amount(const char *text)
{
    char *unit, one[32];
    double value = strtod(text, &unit);
    uint64_t factor;

    snprintf(one, sizeof(one), "1%s", unit);
    if (!(value > 0) || unit[0] == '.' || !option_parse_size(one, &factor) || value * (double)factor > 1e18)
        return 0;
    return (uint64_t)(value * (double)factor);
}

/* Returns the share that a text like "2.5%" or "0.025" stands for, or -1 if it is no number. */
static double parse_share(const char *text)
{
    char *end;
    double number = strtod(text, &end);

    if (end != text && strcmp(end + strspn(end, " "), "%") == 0)
        return number / 100;
    return end != text && *end == '\0' ? number : -1;
}

static void parse_sizes(struct sim_options *o, const char *text)
{
    if (strcasecmp(text, "curve") == 0) {
        for (unsigned i = 0; i < CURVE_SIZES; i++)
            o->sizes[o->size_count++].share = .001 * pow(1000, i / (double)(CURVE_SIZES - 1));
        return;
    }
    for (char word[PATH_MAX]; next_word(&text, word); o->size_count++) {
        struct size_asked *size = &o->sizes[o->size_count];

        if (o->size_count == SIZES_MAX)
            refuse("--sizes", word, "too many");
        if (strchr(word, '%') != NULL)
            size->share = parse_share(word);
        else if ((size->amount = parse_amount(word)) == 0)
            refuse("--sizes", word, "a size is written like 1%, 1000 or 64mb; or write only curve");
        if (size->amount == 0 && !(size->share > 0 && size->share <= 100))
            refuse("--sizes", word, "a share must be above 0% and at most 10000%");
    }
}

static void parse_maxmemory(struct sim_options *o, const char *text)
{
    const uint64_t least = 10000000; /* so that 10m is allowed, too */

    if (o->by != NULL && strcmp(o->by, "bytes") != 0)
        refuse("--by", o->by, "--maxmemory counts bytes");
    for (char word[PATH_MAX]; next_word(&text, word); o->size_count++)
        if (o->size_count == SIZES_MAX || (o->sizes[o->size_count].amount = parse_amount(word)) < least)
            refuse("--maxmemory", word, "write up to 64 sizes of at least 10mb, like 256mb,1gb");
}

/* The options that need more than a row of the table. NULL: not given. */
struct asked {
    const char *workload, *policies, *sizes, *maxmemory, *warm_up, *memory;
    bool wants_example;
};

static struct asked read_rows(struct sim_options *o, int argc, char **argv)
{
    struct asked a = {0};
    const struct arg_table table = {
        "corral-sim",
        intro,
        print_more_help,
        {
            {"workload", "LIST",
             "built-in synthetic workloads instead of a trace: zipf scans loop shift sizes, or all. The "
             "defaults are then lru, lfu, arc, Corral's default policy and optimum, at 9 sizes",
             .text = &a.workload},
            {"seed", "N", "the seed of their random numbers (1)", .u64 = &o->seed, .max = UINT32_MAX},
            {"policies", "LIST",
             "names of policies, separated by commas. 'default' is corrald's default (all). A policy can "
             "have parameters, or be a C file: lru,s3fifo:small=0.05,./mine.c",
             .text = &a.policies},
            {"example-policy", NULL, "print the source of a policy, as a start for your own",
             .flag = &a.wants_example},
            {"sizes", "LIST",
             "sizes of the cache: a share of all different keys or of their bytes, a number, or a size with "
             "kb, mb or gb. 'curve' means 20 sizes from 0.1% to 100% (10 sizes in this range, or multiples "
             "of a recorded server's maxmemory)",
             .text = &a.sizes},
            {"maxmemory", "LIST", "instead of --sizes: values of a node's option maxmemory, like 256mb,1gb",
             .text = &a.maxmemory},
            {"warm-up", "SHARE",
             "do not count this share of the trace, in which the empty cache fills (50%. With --workload or "
             "--sizes, 0%, unless the trace is from 'corral record')",
             .text = &a.warm_up},
            {"by", "bytes|objects", "whether sizes count bytes or keys (bytes if the trace has sizes)",
             .text = &o->by},
            {"out", "DIR", "write report.html, report.csv, report.json and pictures into this directory",
             .text = &o->out},
            {"format", "NAME",
             "keys csv tr lis twitter oracle ibm msr weblog json recording monitor watch keys32 keys64 vscsi "
             "(detected)",
             .take = read_format, .into = &o->trace.read},
            {"columns", "LIST",
             "the columns of a table, for example time,key,-,size. They can be time key size key_size op ttl "
             "count cost, or - for any other (from its first line). If several columns are named key, they "
             "are one key together. For JSON and tables with names, write key=product,size=length,ttl=- to "
             "choose some columns by name. Web logs also have url host query method status",
             .take = read_columns, .into = &o->trace.read},
            {"time-unit", "UNIT",
             "the unit of times: s ms us ns 100ns min h days. By default, it comes from the format, from a "
             "name like time_ms, or is guessed. The result's first line has it",
             .take = read_time_unit, .into = &o->trace.read},
            {"ops", "LIST", "the meaning of the operations 0, 1, 2 ..., for example put,get,delete,head,copy",
             .take = read_ops, .into = &o->trace.read},
            {"size-0", "skip|count",
             "what to do with records of size 0 in oracleGeneral (skip, like libCacheSim)",
             .take = read_size_0, .into = &o->trace.read},
            {"sample", "R",
             "use only a share R of the keys. This is faster, and helps if the keys of a trace do not fit "
             "into memory. The result contains the error (1)",
             .real = &o->trace.sample, .min = 1e-6, .max = 1},
            {"memory", "SIZE",
             "memory for keys and requests. Further requests go to a file in TMPDIR (3/4 of the machine's "
             "memory)",
             .text = &a.memory},
            {"threads", "N", "number of threads (one for each core)", .u32 = &o->threads, .min = 1,
             .max = 256},
            {"packed", "R",
             "simulate a cache in which each item takes only the share R of its size, as with corrald's "
             "option pack. 'corral pack-try' says what share to expect (1, or what 'corral record' has "
             "measured)",
             .real = &o->packed, .min = .01, .max = 1},
            {"quiet", NULL, "print no progress", .flag = &o->trace.quiet},
            {.name = "as-served"}, /* always true */
        }};

    o->paths = argv;
    o->path_count = (unsigned)args_read(&table, argc, argv);
    return a;
}

static void choose_sizes(struct sim_options *o, const struct asked *a)
{
    o->of_maxmemory = a->maxmemory != NULL;
    o->has_sizes = a->sizes != NULL || o->of_maxmemory || o->compares_traces;
    if (o->of_maxmemory && a->sizes != NULL)
        arg_error("give either --sizes or --maxmemory, not both");
    if (o->of_maxmemory)
        parse_maxmemory(o, a->maxmemory);
    else
        parse_sizes(o, a->sizes != NULL      ? a->sizes
                       : o->compares_traces  ? "1%,3%,10%,30%"
                       : a->workload != NULL ? "1%,2%,4%,7%,10%,20%,40%,70%,100%"
                                             : "0.1%,0.3%,1%,3%,10%,20%,35%,50%,70%,100%");
}

void sim_options_read(struct sim_options *o, int argc, char **argv)
{
    struct asked a = read_rows(o, argc, argv);

    if (a.wants_example)
        exit(fputs(policy_file_example, stdout) == EOF || fflush(stdout) != 0);
    if (o->by != NULL && strcmp(o->by, "bytes") != 0 && strcmp(o->by, "objects") != 0)
        refuse("--by", o->by, "bytes or objects");
    if (a.warm_up != NULL && !((o->warm_up = parse_share(a.warm_up)) >= 0 && o->warm_up <= .99))
        refuse("--warm-up", a.warm_up, "write a share from 0% to 99%");
    if (a.memory != NULL && (o->trace.memory_max = parse_amount(a.memory)) == 0)
        refuse("--memory", a.memory, "a size is written like 2gb");
    if (a.workload != NULL)
        parse_workloads(o, a.workload);
    for (unsigned i = 0; i < o->path_count; i++)
        o->compares_traces |= is_directory(o->paths[i]);
    choose_sizes(o, &a);
    if (a.policies != NULL)
        parse_policies(o, a.policies);
    else if (o->compares_traces)
        add_served_policies(o);
    else
        parse_policies(o, a.workload != NULL ? "lru,lfu,arc,default,optimum" : "all");
    if (o->path_count > 0 && a.workload != NULL)
        refuse("trace", o->paths[0], "name either traces or --workload, not both");
    if (o->path_count == 0 && a.workload == NULL)
        arg_error("the name of a trace is missing. Without one, try --workload all");
}
