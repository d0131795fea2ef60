#include "bench/sim/options.h"
#include "bench/sim/belady.h"
#include "bench/sim/parameters.h"
#include "bench/sim/policy_file.h"
#include "bench/sim/replay.h"
#include "bench/sim/trace_files.h"
#include "bench/sim/trial.h"
#include "server/base/escape.h"
#include "server/base/nearest.h"
#include "server/options/options_table.h"

#include <ctype.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { CURVE_SIZES = 20 };

static const char help[] =
    "usage: corral-sim TRACE... [option]...\n"
    "\n"
    "Replays a trace of requests with several eviction policies and cache sizes, and prints how\n"
    "many reads miss, and which maxmemory and maxmemory-policy to choose. TRACE is a file of 'corral\n"
    "record', the output of MONITOR, a web server's log or a table, also compressed, or - for\n"
    "standard input. Several files are read as one. Defaults are in brackets. If you have no trace,\n"
    "try: corral-sim --workload all\n"
    "\n"
    "If TRACE is a directory, each file in it is a trace of its own. The result then has the mean and\n"
    "worst regret of each policy, its CPU time and its memory, at the sizes 1%,3%,10%,30%.\n"
    "\n"
    "  --workload LIST   built-in synthetic workloads instead of a trace: zipf scans loop shift sizes,\n"
    "                    or all. The defaults are then lru, lfu, arc, Corral's default policy and\n"
    "                    optimum, at 9 sizes\n"
    "  --seed N          the seed of their random numbers (1)\n"
    "  --policies LIST   names of policies, separated by commas. 'default' is corrald's default (all).\n"
    "                    A policy can have parameters, or be a C file: lru,s3fifo:small=0.05,./mine.c\n"
    "  --example-policy  print the source of a policy, as a start for your own\n"
    "  --sizes LIST      sizes of the cache: a share of all different keys or of their bytes, a\n"
    "                    number, or a size with kb, mb or gb. 'curve' means 20 sizes from 0.1% to\n"
    "                    100% (10 sizes in this range, or multiples of a recorded server's maxmemory)\n"
    "  --maxmemory LIST  instead of --sizes: values of a node's option maxmemory, like 256mb,1gb\n"
    "  --warm-up SHARE   do not count this share of the trace, in which the empty cache fills (50%. With\n"
    "                    --workload or --sizes, 0%, unless the trace is from 'corral record')\n"
    "  --by bytes|objects  whether sizes count bytes or keys (bytes if the trace has sizes)\n"
    "  --out DIR         write report.html, report.csv, report.json and pictures into this directory\n"
    "  --format NAME     keys csv tr lis twitter oracle ibm msr weblog json recording monitor watch\n"
    "                    keys32 keys64 vscsi (detected)\n"
    "  --columns LIST    the columns of a table, for example time,key,-,size. They can be time key\n"
    "                    size key_size op ttl count cost, or - for any other (from its first line).\n"
    "                    If several columns are named key, they are one key together.\n"
    "                    For JSON and tables with names, write key=product,size=length,ttl=- to\n"
    "                    choose some columns by name. Web logs also have url host query method status\n"
    "  --time-unit UNIT  the unit of times: s ms us ns 100ns min h days. By default, it comes from the\n"
    "                    format, from a name like time_ms, or is guessed. The result's first line has it\n"
    "  --ops LIST        the meaning of the operations 0, 1, 2 ..., for example put,get,delete,head,copy\n"
    "  --size-0 skip|count  what to do with records of size 0 in oracleGeneral (skip, like libCacheSim)\n"
    "  --sample R        use only a share R of the keys. This is faster, and helps if the keys of a\n"
    "                    trace do not fit into memory. The result contains the error (1)\n"
    "  --memory SIZE     memory for keys and requests. Further requests go to a file in TMPDIR (3/4 of\n"
    "                    the machine's memory)\n"
    "  --threads N       number of threads (one for each core)\n"
    "  --packed R        simulate a cache in which each item takes only the share R of its size, as with\n"
    "                    corrald's option pack. 'corral pack-try' says what share to expect (1, or what\n"
    "                    'corral record' has measured)\n"
    "  --quiet           print no progress\n"
    "  --help            print this text\n"
    "\n"
    "policies: ";

const struct evict_type sim_optimum = {.name = "optimum"};

static const struct evict_type *const oracles[] = {&replay_auto, &sim_belady, &sim_beladysize};
enum { ORACLES = sizeof(oracles) / sizeof(oracles[0]) };

static bool complain(const char *option, const char *value, const char *what)
{
    fprintf(stderr, "corral-sim: %s '%s': %s\n", LOG_STRING(option), LOG_STRING(value), what);
    return false;
}

void sim_options_help(void)
{
    const struct evict_type *type;

    fputs(help, stdout);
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
        complain("--policies", typed,
                 memchr(typed, '=', len) != NULL
                     ? "write a colon before each parameter, as in s3fifo:small=0.05:promote=1"
                     : "no such policy; --help lists them");
    if (type == NULL || typed[len] == '\0')
        return type;
    return variant_make(variant, type, type->name, typed + len) ? &variant->type : NULL;
}

static bool add_policy(struct sim_options *o, const struct evict_type *type)
{
    if (type == NULL)
        return false;
    if (o->policy_count == POLICIES_MAX)
        return complain("--policies", type->name, "too many policies");
    o->policies[o->policy_count++] = type;
    return true;
}

/* Leaves out the policy ttl, because most traces have no times to live. */
static bool add_served_policies(struct sim_options *o)
{
    const struct evict_type *type;

    for (size_t i = 0; (type = evict_type_at(i)) != NULL; i++)
        if (strcmp(type->name, "ttl") != 0 && !add_policy(o, type))
            return false;
    return add_policy(o, &replay_auto);
}

static bool add_policies(struct sim_options *o, const char *typed)
{
    if (strcasecmp(typed, "all") == 0)
        return add_served_policies(o) && add_policy(o, &sim_belady) && add_policy(o, &sim_beladysize);
    return add_policy(o, parse_policy(o, typed));
}

static bool parse_policies(struct sim_options *o, const char *text)
{
    o->policy_count = 0;
    for (const char *at = text;; at++) {
        size_t len = strcspn(at, ",");
        struct field word = field_trim((struct field){at, len});
        char typed[PATH_MAX];

        snprintf(typed, sizeof(typed), "%.*s", (int)word.len, word.at);
        if (!add_policies(o, typed))
            return false;
        if (*(at += len) == '\0')
            return true;
    }
}

/* The workloads keep the order of their table, and each one runs only once. */
static bool parse_workloads(struct sim_options *o, const char *text)
{
    bool is_chosen[WORKLOADS] = {false};

    for (const char *at = text;; at++) {
        size_t len = strcspn(at, ",");
        bool is_known = false;

        for (unsigned i = 0; i < WORKLOADS; i++)
            if (is_name("all", at, len) || is_name(workloads[i].name, at, len))
                is_known = is_chosen[i] = true;
        if (!is_known)
            return complain("--workload", text, "no such workload; --help lists them");
        if (*(at += len) == '\0')
            break;
    }
    o->workload_count = 0;
    for (unsigned i = 0; i < WORKLOADS; i++)
        if (is_chosen[i])
            o->workloads[o->workload_count++] = &workloads[i];
    return true;
}

/* Converts "64mb" to bytes. A number without a unit, like "1000", stays unchanged. The units are those of a
 * node, so 1g is less than 1gb. Unlike there, the number may have decimals. */
static bool parse_amount(const char *text, size_t len, uint64_t *amount)
{
    char *unit, copy[32], one[sizeof(copy) + 1];
    uint64_t factor;
    double value;

    snprintf(copy, sizeof(copy), "%.*s", len < sizeof(copy) ? (int)len : 0, text);
    value = strtod(copy, &unit);
    snprintf(one, sizeof(one), "1%s", unit);
    if (!(value > 0) || unit[0] == '.' || !option_parse_size(one, &factor) || value * (double)factor > 1e18)
        return false;
    *amount = (uint64_t)(value * (double)factor);
    return *amount > 0;
}

/* Returns the share that a text like "2.5%" stands for, or 0 if it is no number. */
static double parse_percentage(const char *text, size_t len)
{
    char *end;
    double percent = strtod(text, &end);

    return end + strspn(end, " ") == text + len - 1 ? percent / 100 : 0;
}

static bool parse_sizes(struct sim_options *o, const char *text)
{
    o->size_count = 0;
    if (strcasecmp(text, "curve") == 0) {
        for (unsigned i = 0; i < CURVE_SIZES; i++)
            o->sizes[o->size_count++].share = .001 * pow(1000, i / (double)(CURVE_SIZES - 1));
        return true;
    }
    for (const char *at = text;; at++) {
        size_t len = strcspn(at, ",");
        struct size_asked *size = &o->sizes[o->size_count];

        if (o->size_count == SIZES_MAX)
            return complain("--sizes", text, "too many");
        *size = (struct size_asked){0};
        if (len > 1 && at[len - 1] == '%')
            size->share = parse_percentage(at, len);
        else if (!parse_amount(at, len, &size->amount))
            return complain("--sizes", text, "a size is written like 1%, 1000 or 64mb; or write only curve");
        if (size->amount == 0 && !(size->share > 0 && size->share <= 100))
            return complain("--sizes", text, "a share must be above 0% and at most 10000%");
        o->size_count++;
        at += len;
        if (*at == '\0')
            return true;
    }
}

static bool parse_number(const char *option, const char *text, double low, double high, double *value)
{
    char *end;

    *value = strtod(text, &end);
    if (end == text || *end != '\0' || !(*value >= low && *value <= high))
        return complain(option, text, "this number is not possible here");
    return true;
}

static bool parse_maxmemory(struct sim_options *o, const char *text)
{
    const uint64_t least = 10000000; /* so that 10m is allowed, too */

    o->size_count = 0;
    for (const char *at = text;; at++) {
        size_t len = strcspn(at, ",");
        struct size_asked size = {0};

        if (o->size_count == SIZES_MAX || !parse_amount(at, len, &size.amount) || size.amount < least)
            return complain("--maxmemory", text, "write up to 64 sizes of at least 10mb, like 256mb,1gb");
        o->sizes[o->size_count++] = size;
        if (*(at += len) == '\0')
            return true;
    }
}

static bool parse_warm_up(struct sim_options *o, const char *text)
{
    char *end;

    o->warm_up = strtod(text, &end) / (strchr(text, '%') != NULL ? 100 : 1);
    return (end != text && strcmp(end + (*end == '%'), "") == 0 && o->warm_up >= 0 && o->warm_up <= .99) ||
           complain("--warm-up", text, "write a share from 0% to 99%");
}

/* Prints an error and returns false if there is no such option. */
static bool is_option(const char *name)
{
    static const char *const names[] = {
        "--policies",  "--sizes",     "--by",      "--out",           "--format", "--columns",
        "--ops",       "--time-unit", "--size-0",  "--sample",        "--memory", "--threads",
        "--as-served", "--quiet",     "--help",    "--version",       "--packed", "--workload",
        "--seed",      "--maxmemory", "--warm-up", "--example-policy"};
    struct nearest near = nearest_to(name);

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        nearest_consider(&near, names[i]);
    if (near.name != NULL && strcmp(near.name, name) == 0)
        return true;
    fprintf(stderr, "corral-sim: there is no option %s; ", LOG_STRING(name));
    if (near.name != NULL)
        fprintf(stderr, "did you mean %s?\n", near.name);
    else
        fprintf(stderr, "--help lists them\n");
    return false;
}

static bool parse_option(struct sim_options *o, const char *name, const char *value)
{
    double number = 0;

    if (strcmp(name, "--policies") == 0)
        return parse_policies(o, value);
    if (strcmp(name, "--sizes") == 0 || strcmp(name, "--maxmemory") == 0) {
        if (o->has_sizes && o->of_maxmemory != (strcmp(name, "--maxmemory") == 0))
            return complain(name, value, "give either --sizes or --maxmemory, not both");
        o->has_sizes = true;
        o->of_maxmemory = strcmp(name, "--maxmemory") == 0;
        return o->of_maxmemory ? parse_maxmemory(o, value) : parse_sizes(o, value);
    }
    if (strcmp(name, "--warm-up") == 0)
        return parse_warm_up(o, value);
    if (strcmp(name, "--workload") == 0)
        return parse_workloads(o, value);
    if (strcmp(name, "--seed") == 0) {
        if (!parse_number(name, value, 0, UINT32_MAX, &number))
            return false;
        o->seed = (uint64_t)number;
        return true;
    }
    if (strcmp(name, "--out") == 0)
        return o->out = value, true;
    if (strcmp(name, "--by") == 0) {
        o->by = value;
        return strcmp(value, "bytes") == 0 || strcmp(value, "objects") == 0 ||
               complain(name, value, "bytes or objects");
    }
    if (strcmp(name, "--format") == 0) {
        if (!read_format(value, &o->trace.read.format))
            return false;
        return true;
    }
    if (strcmp(name, "--columns") == 0)
        return read_columns(value, &o->trace.read);
    if (strcmp(name, "--time-unit") == 0)
        return read_time_unit(value, &o->trace.read);
    if (strcmp(name, "--ops") == 0)
        return read_ops(value, &o->trace.read);
    if (strcmp(name, "--size-0") == 0)
        return read_size_0(value, &o->trace.read);
    if (strcmp(name, "--memory") == 0)
        return parse_amount(value, strlen(value), &o->trace.memory_max) ||
               complain(name, value, "a size is written like 2gb");
    if (strcmp(name, "--sample") == 0)
        return parse_number(name, value, 1e-6, 1, &o->trace.sample);
    if (strcmp(name, "--packed") == 0)
        return parse_number(name, value, 0.01, 1, &o->packed);
    if (strcmp(name, "--threads") == 0) {
        if (!parse_number(name, value, 1, 256, &number))
            return false;
        o->threads = (unsigned)number;
        return true;
    }
    return complain(name, value, "takes no value");
}

static bool add_defaults(struct sim_options *o)
{
    bool is_synthetic = o->workload_count > 0;

    if (o->of_maxmemory && o->by != NULL && strcmp(o->by, "bytes") != 0)
        return complain("--by", o->by, "--maxmemory counts bytes");
    for (unsigned i = 0; i < o->path_count; i++)
        o->compares_traces |= is_directory(o->paths[i]);
    if (o->compares_traces) {
        o->has_sizes = true;
        return (o->policy_count > 0 || add_served_policies(o)) &&
               (o->size_count > 0 || parse_sizes(o, "1%,3%,10%,30%"));
    }
    return (o->policy_count > 0 || parse_policies(o, is_synthetic ? "lru,lfu,arc,default,optimum" : "all")) &&
           (o->size_count > 0 || parse_sizes(o, is_synthetic ? "1%,2%,4%,7%,10%,20%,40%,70%,100%"
                                                             : "0.1%,0.3%,1%,3%,10%,20%,35%,50%,70%,100%"));
}

bool sim_options_read(struct sim_options *o, int argc, char **argv)
{
    o->paths = argv;
    for (int i = 1; i < argc; i++) {
        char name[32], *equals = strchr(argv[i], '=');

        if (argv[i][0] != '-' || argv[i][1] != '-') {
            o->paths[o->path_count++] = argv[i];
            continue;
        }
        if (strcmp(argv[i], "--quiet") == 0) {
            o->trace.quiet = true;
            continue;
        }
        if (strcmp(argv[i], "--as-served") == 0)
            continue;
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(argv[i], "="), argv[i]);
        if (!is_option(name))
            return false;
        if (equals != NULL) {
            if (!parse_option(o, name, equals + 1))
                return false;
        } else if (i + 1 == argc) {
            return complain(argv[i], "", "needs a value");
        } else if (!parse_option(o, argv[i], argv[i + 1])) {
            return false;
        } else {
            i++;
        }
    }
    if (o->path_count > 0 && o->workload_count > 0)
        return complain("trace", o->paths[0], "name either traces or --workload, not both");
    if (o->path_count + o->workload_count > 0)
        return add_defaults(o);
    fprintf(stderr, "corral-sim: the name of a trace is missing. Without one, try --workload all; see "
                    "corral-sim --help\n");
    return false;
}
