/* test_options.c - the table of options, the command line and the configuration file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/options/options.h"
#include "server/options/options_warnings.h"

enum { KIB = 1024, MIB = 1024 * 1024 };

static struct options o;
static struct option_error err;

static int set_up(void **state)
{
    (void)state;
    options_defaults(&o);
    memset(&err, 0, sizeof err);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    options_free(&o);
    options_free(&o); /* a second call does nothing */
    return 0;
}

static void expect_shown(const char *name, const char *want)
{
    char got[OPTION_VALUE_MAX];

    assert_true(options_get(&o, name, got));
    assert_string_equal(got, want);
}

static void expect_refused(const char *name, const char *value, const char *reason)
{
    char before[OPTION_VALUE_MAX];
    char after[OPTION_VALUE_MAX];

    assert_true(options_get(&o, name, before));
    assert_int_equal(options_set(&o, name, value, &err), OPTION_BAD_VALUE);
    assert_string_equal(err.text, reason);
    assert_true(options_get(&o, name, after));
    assert_string_equal(before, after);
}

static void expect_set(const char *name, const char *value, const char *want)
{
    assert_int_equal(options_set(&o, name, value, &err), OPTION_OK);
    expect_shown(name, want);
}

#define PARSE(...)                                                                                           \
    parse((char *[]){"corrald", __VA_ARGS__},                                                                \
          (int)(sizeof((char *[]){"corrald", __VA_ARGS__}) / sizeof(char *)))

static enum options_verdict parse(char **argv, int argc)
{
    return options_parse_args(&o, argc, argv, &err);
}

/* Writes a configuration file and loads it. */
static char config_path[] = "/tmp/corral_test_options.XXXXXX";

static bool load_bytes(const char *bytes, size_t length)
{
    int fd;
    bool good;

    strcpy(config_path + strlen(config_path) - 6, "XXXXXX");
    fd = mkstemp(config_path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, bytes, length), (ssize_t)length);
    close(fd);
    good = options_load_file(&o, config_path, &err);
    unlink(config_path);
    return good;
}

static bool load(const char *text)
{
    return load_bytes(text, strlen(text));
}

static void expect_load_error(const char *text, const char *reason)
{
    char want[OPTION_ERROR_MAX];

    assert_false(load(text));
    snprintf(want, sizeof want, "%s:%s", config_path, reason);
    assert_string_equal(err.text, want);
}

static void defaults_are_the_documented_ones(void **state)
{
    (void)state;
    assert_string_equal(o.bind, "127.0.0.1");
    assert_int_equal(o.port, 6379);
    assert_int_equal(o.memcache_port, 11211);
    assert_string_equal(o.unixsocket, "");
    assert_int_equal(o.unixsocketperm, 0700);
    assert_true(o.maxmemory == (size_t)1024 * MIB);
    assert_string_equal(o.maxmemory_policy, "allkeys-adaptive");
    assert_true(o.max_item_size == (size_t)64 * MIB);
    assert_int_equal(o.threads, 0);
    assert_int_equal(o.loglevel, 2); /* notice */
    assert_true(o.memcache_flush_enabled);
    assert_false(o.daemonize);
    expect_shown("save", "");
    expect_shown("appendonly", "no");
}

static void values_come_back_as_config_get_shows_them(void **state)
{
    (void)state;
    expect_set("maxmemory", "256mb", "268435456");
    expect_set("unixsocketperm", "755", "755");
    expect_set("daemonize", "YES", "yes");
    expect_set("loglevel", "Verbose", "verbose");
    assert_int_equal(o.loglevel, 1);
    expect_set("maxmemory-policy", "VOLATILE-TTL", "volatile-ttl");
    expect_set("requirepass", "two words", "two words");
    expect_set("TIMEOUT", "60", "60");
    assert_int_equal(o.timeout, 60);
    assert_false(options_get(&o, "no-such", (char[OPTION_VALUE_MAX]){0}));
}

static void sizes_know_both_kinds_of_units(void **state)
{
    static const struct {
        const char *text;
        size_t bytes;
    } cases[] = {
        {"2000000", 2000000},     {"2000000b", 2000000}, {"2000k", 2000000},    {"2000kb", 2000 * KIB},
        {"2m", 2000000},          {"2Mb", 2 * MIB},      {"3g", 3000000000ULL}, {"3GB", 3072ULL * MIB},
        {"1T", 1000000000000ULL}, {"1GiB", 1024 * MIB},  {"64mib", 64 * MIB},   {"1.5 GiB", 1536 * MIB},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(options_set(&o, "maxmemory", cases[i].text, &err), OPTION_OK);
        assert_true(o.maxmemory == cases[i].bytes);
    }
    expect_refused("maxmemory", "", "argument must be a memory value");
    expect_refused("maxmemory", "-1", "argument must be a memory value");
    expect_refused("maxmemory", "1.5gb", "argument must be a memory value");
    expect_refused("maxmemory", "1e3GiB", "argument must be a memory value");
    expect_refused("maxmemory", "1.2.3GiB", "argument must be a memory value");
    expect_refused("maxmemory", "99999999999TiB", "argument must be a memory value");
    expect_refused("maxmemory", "1 gb", "argument must be a memory value");
    expect_refused("maxmemory", "1gbx", "argument must be a memory value");
    expect_refused("maxmemory", "mb", "argument must be a memory value");
    expect_refused("maxmemory", "99999999999999999999", "argument must be a memory value");
    expect_refused("maxmemory", "18446744073709551615gb", "argument must be a memory value");
    expect_refused("filter-max-bytes", "1tb", "argument must be between 4096 and 536870912 inclusive");
}

static void bad_values_are_refused_and_change_nothing(void **state)
{
    (void)state;
    expect_refused("port", "65536", "argument must be between 0 and 65535 inclusive");
    expect_refused("port", "-1", "argument must be between 0 and 65535 inclusive");
    expect_refused("port", "99999999999999999999999", "argument couldn't be parsed into an integer");
    expect_refused("port", "", "argument couldn't be parsed into an integer");
    expect_refused("port", "-", "argument couldn't be parsed into an integer");
    expect_refused("port", "63x", "argument couldn't be parsed into an integer");
    expect_refused("port", " 1", "argument couldn't be parsed into an integer");
    expect_refused("active-expire-effort", "0", "argument must be between 1 and 10 inclusive");
    expect_refused("databases", "257", "argument must be between 1 and 256 inclusive");
    expect_refused("unixsocketperm", "789", "argument couldn't be parsed as an octal number");
    expect_refused("unixsocketperm", "-7", "argument couldn't be parsed as an octal number");
    expect_refused("unixsocketperm", "1000", "argument must be between 0 and 777 inclusive");
    expect_refused("daemonize", "true", "argument must be 'yes' or 'no'");
    expect_refused("loglevel", "note",
                   "argument(s) must be one of the following: debug, verbose, notice, warning, nothing");
    expect_refused("loglevel", "",
                   "argument(s) must be one of the following: debug, verbose, notice, warning, nothing");
    expect_refused("save", "900 1",
                   "argument can only be '': Corral writes to disk only when it stops, to its save-file; "
                   "with accept-redis-conf, the node starts and ignores it");
}

static void strings_have_a_longest_length(void **state)
{
    char longest[OPTION_VALUE_MAX + 1];

    (void)state;
    memset(longest, 'x', sizeof longest);
    longest[OPTION_VALUE_MAX] = '\0';
    expect_refused("requirepass", longest, "argument must be at most 1023 bytes long");
    longest[OPTION_VALUE_MAX - 1] = '\0';
    expect_set("requirepass", longest, longest);
}

static bool only_lru(const char *name)
{
    return strcmp(name, "allkeys-lru") == 0;
}

static void the_policy_list_can_be_decided_elsewhere(void **state)
{
    (void)state;
    assert_int_equal(options_set(&o, "maxmemory-policy", "allkeys-belady", &err), OPTION_BAD_VALUE);
    assert_non_null(strstr(err.text, "noeviction, allkeys-lru, allkeys-lfu"));
    assert_non_null(strstr(err.text, "volatile-ttl"));
    o.policy_ok = only_lru;
    assert_int_equal(options_set(&o, "maxmemory-policy", "allkeys-lfu", &err), OPTION_BAD_VALUE);
    assert_string_equal(o.maxmemory_policy, "allkeys-adaptive");
    expect_set("maxmemory-policy", "Allkeys-LRU", "allkeys-lru");
}

static void a_running_node_keeps_what_is_fixed(void **state)
{
    (void)state;
    assert_int_equal(options_change(&o, "port", "1", &err), OPTION_IMMUTABLE);
    assert_string_equal(err.text, "can't set immutable config");
    assert_int_equal(o.port, 6379);
    assert_int_equal(options_change(&o, "nonsense", "1", &err), OPTION_UNKNOWN);
    assert_int_equal(options_change(&o, "maxmemory", "2gb", &err), OPTION_OK);
    assert_true(option_live(&o, maxmemory) == (size_t)2048 * MIB);
    assert_int_equal(options_change(&o, "maxmemory", "none", &err), OPTION_BAD_VALUE);
    assert_int_equal(options_change(&o, "save", "", &err), OPTION_OK);
    assert_int_equal(options_change(&o, "requirepass", "secret", &err), OPTION_OK);
    assert_string_equal(o.requirepass, "secret");
}

static void unknown_names_get_a_suggestion(void **state)
{
    static const struct {
        const char *typed;
        const char *meant; /* NULL: there is no similar name */
    } cases[] = {
        {"maxmemry", "maxmemory"},
        {"MAXMEMOYR", "maxmemory"},
        {"memcached-port", "memcache-port"},
        {"prot", "port"},
        {"max-memory-policy", "maxmemory-policy"},
        {"slave-read-olny", "slave-read-only"},
        {"replicas", "standby"},
        {"compression", "pack"},
        {"replicaoff", "replicaof"},
        {"kafka-brokers", NULL},
        {"x", NULL},
        {"", NULL},
        {"a-name-that-is-much-longer-than-any-option-there-could-be", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char want[OPTION_ERROR_MAX] = "there is no such option; corrald --help lists them all";

        if (cases[i].meant != NULL)
            snprintf(want, sizeof want, "there is no such option; did you mean '%s'?", cases[i].meant);
        assert_int_equal(options_set(&o, cases[i].typed, "1", &err), OPTION_UNKNOWN);
        assert_string_equal(err.text, want);
    }
}

static void the_command_line_sets_options(void **state)
{
    (void)state;
    assert_int_equal(parse((char *[]){"corrald"}, 1), OPTIONS_RUN);
    assert_int_equal(PARSE("--port", "7000", "--bind", "127.0.0.1", "::1", "--maxmemory=2mb", "--save",
                           "--requirepass=--odd=", "--port", "7001"),
                     OPTIONS_RUN);
    assert_int_equal(o.port, 7001);
    assert_string_equal(o.bind, "127.0.0.1 ::1");
    assert_true(o.maxmemory == 2 * MIB);
    assert_string_equal(o.requirepass, "--odd=");
    assert_int_equal(PARSE("--unixsocket", ""), OPTIONS_RUN);
}

static void the_command_line_says_what_is_wrong(void **state)
{
    char *many[300];

    (void)state;
    assert_int_equal(PARSE("--maxmemry", "1gb"), OPTIONS_WRONG);
    assert_string_equal(err.text, "option 'maxmemry': there is no such option; did you mean 'maxmemory'?");
    assert_int_equal(PARSE("--port", "many"), OPTIONS_WRONG);
    assert_string_equal(err.text,
                        "option 'port' cannot be 'many': argument couldn't be parsed into an integer");
    assert_int_equal(PARSE("--port"), OPTIONS_WRONG);
    assert_string_equal(err.text, "option 'port': a value is missing; the default is '6379'");
    assert_int_equal(PARSE("--port", "1", "2"), OPTIONS_WRONG);
    assert_string_equal(
        err.text, "option 'port': takes one value, but 2 were given; put a value with spaces in quotes");
    assert_int_equal(PARSE("-q", "1"), OPTIONS_WRONG);
    assert_string_equal(err.text, "'-q' was not expected: options look like --port 6379; see corrald --help");
    assert_int_equal(PARSE("/no/such/file"), OPTIONS_WRONG);
    assert_string_equal(err.text,
                        "cannot read the configuration file '/no/such/file': No such file or directory");
    assert_int_equal(PARSE("/"), OPTIONS_WRONG);
    assert_string_equal(err.text, "cannot read the configuration file '/': Is a directory");

    many[0] = "corrald";
    many[1] = "--bind";
    for (size_t i = 2; i < 300; i++)
        many[i] = "127.0.0.1";
    assert_int_equal(parse(many, 300), OPTIONS_WRONG);
    assert_string_equal(err.text, "'bind': too many values");
}

static void words_that_are_too_long_together_are_refused(void **state)
{
    char half[OPTION_VALUE_MAX / 2 + 1];

    (void)state;
    memset(half, 'x', sizeof half);
    half[sizeof half - 1] = '\0';
    assert_int_equal(PARSE("--bind", half, half, half), OPTIONS_WRONG);
    assert_string_equal(err.text, "option 'bind': the values together must be shorter than 1024 bytes");
}

static void what_clients_are_told_is_a_name_or_an_address(void **state)
{
    static const char *const good[] = {"", "cache-1.example.org", "my_host", "10.0.0.1", "2001:db8::1"},
                             *const bad[] = {"a b", "a|10.0.0.1|11211", "a\nb", "a,b", "a\x9b", "a@b"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        assert_int_equal(options_change(&o, "announce-host", good[i], &err), OPTION_OK);
        assert_int_equal(options_change(&o, "cluster-announce-ip", good[i], &err), OPTION_OK);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(options_change(&o, "announce-host", bad[i], &err), OPTION_BAD_VALUE);
        assert_int_equal(options_change(&o, "cluster-announce-hostname", bad[i], &err), OPTION_BAD_VALUE);
        assert_int_equal(options_change(&o, "cluster-announce-ip", bad[i], &err), OPTION_BAD_VALUE);
    }
}

static void some_arguments_ask_for_a_text(void **state)
{
    (void)state;
    assert_int_equal(PARSE("--help"), OPTIONS_SHOW_HELP);
    assert_int_equal(PARSE("-h"), OPTIONS_SHOW_HELP);
    assert_int_equal(PARSE("--version"), OPTIONS_SHOW_VERSION);
    assert_int_equal(PARSE("--port", "6380", "--help"), OPTIONS_SHOW_HELP);
    assert_int_equal(PARSE("redis-server", "--version"), OPTIONS_SHOW_VERSION);
    assert_int_equal(PARSE("--port", "many", "--help"), OPTIONS_WRONG);
    assert_int_equal(PARSE("--man"), OPTIONS_SHOW_MAN);
    assert_int_equal(PARSE("--sample-config"), OPTIONS_SHOW_SAMPLE);
}

static void a_quote_may_begin_inside_a_word(void **state)
{
    static const char *const words[][2] = {
        {"a\"b c\\x41\\\"\"", "ab cA\""}, {">'it\\'s'", ">it's"}, {"a\"\"", "a"},
        {"a\"it's\"", "ait's"},           {"it's", "it's"},       {"a\"b\"c", "a\"b\"c"}};
    char line[64];

    (void)state;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        snprintf(line, sizeof line, "requirepass %s\n", words[i][0]);
        assert_true(load(line));
        assert_string_equal(o.requirepass, words[i][1]);
    }
}

static void a_file_sets_options(void **state)
{
    (void)state;
    assert_true(load("# a comment\n"
                     "\n"
                     "   # another\r\n"
                     "port 7000\r\n"
                     "bind 10.0.0.1   ::1\n"
                     "\tmaxmemory\t2mb  \n"
                     "requirepass \"a \\\"b\\\" \\x41\\t\\\\ #\"\n"
                     "save \"\"\n"
                     "unixsocket '/tmp/it\\'s \\n'\n"
                     "daemonize yes")); /* without a line end */
    assert_int_equal(o.port, 7000);
    assert_string_equal(o.bind, "10.0.0.1 ::1");
    assert_true(o.maxmemory == 2 * MIB);
    assert_string_equal(o.requirepass, "a \"b\" A\t\\ #");
    assert_string_equal(o.unixsocket, "/tmp/it's \\n");
    assert_true(o.daemonize);
    assert_true(load(""));
}

static void a_file_says_what_is_wrong_and_where(void **state)
{
    (void)state;
    expect_load_error("port 1\nport x\nport 2\n",
                      "2: 'port' cannot be 'x': argument couldn't be parsed into an integer");
    assert_int_equal(o.port, 1); /* the lines before the mistake were applied */
    expect_load_error("\nprot 1\n", "2: 'prot': there is no such option; did you mean 'port'?");
    expect_load_error("requirepass=secret\n",
                      "1: 'requirepass': write a space between name and value, not '='");
    expect_load_error("Port: 1\n", "1: 'Port': write a space between name and value, not ':'");
    expect_load_error("port\n", "1: 'port': a value is missing; the default is '6379'");
    expect_load_error("port 1 2\n", "1: 'port': takes one value, but 2 were given; put a value with "
                                    "spaces in quotes");
    expect_load_error("port 1 # why\n",
                      "1: 'port': takes one value, but 3 were given; a comment needs a line of its own");
    expect_load_error("bind * -::* # all of them\n", "1: 'bind': a comment needs a line of its own");
    expect_load_error("requirepass \"abc\n", "1: a quote is not closed");
    expect_load_error("requirepass 'abc", "1: a quote is not closed");
    expect_load_error("requirepass \"abc\\", "1: a quote is not closed");
    expect_load_error("requirepass \"abc\\\"", "1: a quote is not closed");
    expect_load_error("requirepass \"abc\"d", "1: a space must follow a closing quote");
    expect_load_error("requirepass \"a\\x00b\"", "1: a value cannot hold a zero byte");
    assert_false(load_bytes("port 1\0x\n", 9));
    assert_non_null(strstr(err.text, ":1: a value cannot hold a zero byte"));
}

static void the_command_line_wins_over_the_file(void **state)
{
    FILE *f = fopen("/tmp/corral_test_options.conf", "w");

    (void)state;
    assert_non_null(f);
    fputs("port 7000\nhz 20\n", f);
    fclose(f);
    assert_int_equal(PARSE("/tmp/corral_test_options.conf", "--port", "7001"), OPTIONS_RUN);
    unlink("/tmp/corral_test_options.conf");
    assert_int_equal(o.port, 7001);
    assert_int_equal(o.hz, 20);
}

/* Returns what `print` writes. The caller frees it. */
static char *printed(void (*print)(FILE *out))
{
    char *text = NULL;
    size_t length = 0;
    FILE *out = open_memstream(&text, &length);

    assert_non_null(out);
    print(out);
    fclose(out);
    return text;
}

static void the_sample_with_all_marks_removed_is_the_default(void **state)
{
    char *sample = printed(options_print_sample);
    size_t settings = 0;
    struct options loaded;

    (void)state;
    for (char *at = sample; at != NULL && *at != '\0'; at = strchr(at, '\n') + 1) {
        if (at[0] == '#' && at[1] != ' ') {
            at[0] = ' ';
            settings++;
        }
        assert_non_null(strchr(at, '\n'));
    }
    assert_int_equal(settings, options_count());

    loaded = o;
    options_defaults(&o);
    assert_true(load(sample));
    for (size_t i = 0; i < options_count(); i++) {
        char want[OPTION_VALUE_MAX];

        assert_true(options_get(&loaded, options_name(i), want));
        expect_shown(options_name(i), want);
    }
    options_free(&loaded);
    free(sample);
}

static void help_and_manual_name_every_option(void **state)
{
    char *help = printed(options_print_help);
    char *man = printed(options_print_man);
    char *version = printed(options_print_version);

    (void)state;
    for (size_t i = 0; i < options_count(); i++) {
        char flag[80];

        snprintf(flag, sizeof flag, "\n  --%s (", options_name(i));
        assert_non_null(strstr(help, flag));
    }
    assert_non_null(strstr(help, "\nCommon options:\n  --bind ("));
    assert_non_null(strstr(strstr(help, "\n  --cluster-seeds ("), "\nListening and access:\n"));
    assert_non_null(strstr(help, "\nFilters:\n  --bf-error-rate ("));
    assert_non_null(strstr(man, "maxmemory\\-policy"));
    assert_non_null(strstr(man, ".SH OPTIONS"));
    assert_memory_equal(version, "corrald ", 8);
    free(help);
    free(man);
    free(version);
}

static void every_row_takes_what_it_prints(void **state)
{
    (void)state;
    for (size_t i = 0; i < options_count(); i++) {
        char value[OPTION_VALUE_MAX];

        assert_true(options_get(&o, options_name(i), value));
        assert_int_equal(options_set(&o, options_name(i), value, &err), OPTION_OK);
        expect_shown(options_name(i), value);
        assert_int_equal(options_change(&o, options_name(i), value, &err),
                         options_is_live(i) ? OPTION_OK : OPTION_IMMUTABLE);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static void passwords_are_removed_from_the_command_line(void **state)
{
    static const char *const given[] = {"corrald",
                                        "--port",
                                        "1",
                                        "--requirepass",
                                        "se cret",
                                        "--origin",
                                        "a*",
                                        "redis://:pw@h",
                                        "--RequirePass=x=y",
                                        "--maxmemory",
                                        "1gb",
                                        "--requirepas",
                                        "typo",
                                        "--user",
                                        "a",
                                        ">pw"};
    static const char *const shown[] = {
        "corrald",         "--port",      "1",   "--requirepass", "*",    "--origin", "*", "*",
        "--RequirePass=*", "--maxmemory", "1gb", "--requirepas",  "typo", "--user",   "a", "*"};
    enum { WORDS = sizeof given / sizeof *given };
    char *argv[WORDS];

    (void)state;
    for (int i = 0; i < WORDS; i++)
        argv[i] = strdup(given[i]);
    options_hide_secrets(WORDS, argv);
    for (int i = 0; i < WORDS; i++) {
        assert_string_equal(argv[i], shown[i]);
        if (strcmp(given[i], "se cret") == 0)
            assert_memory_equal(argv[i], "*\0\0\0\0\0\0", 7);
        free(argv[i]);
    }
}

/* Loads the text into fresh options. Checks the value of the option, and that the only warning contains
 * `warning`. NULL: there is no warning. */
static void expect_lines(const char *lines, const char *name, const char *value, const char *warning)
{
    char text[OPTION_WARNING_MAX];
    unsigned warnings = 0;

    options_free(&o);
    options_defaults(&o);
    o.cluster_enabled = true;
    assert_true(load(lines));
    expect_shown(name, value);
    for (size_t i = 0; i < options_count_all(); i++) {
        if (!options_warning(&o, i, text))
            continue;
        if (warning == NULL || strstr(text, warning) == NULL)
            fail_msg("%s: %s", lines, text);
        warnings++;
    }
    assert_int_equal(warnings, warning != NULL);
}

static void lines_of_keep_and_standby_add_up(void **state)
{
    (void)state;
    expect_lines("keep db:1\nkeep session:* db:1\n", "keep", "db:1 session:*", NULL);
    expect_lines("keep db:1\nkeep \"\"\nkeep a*\n", "keep", "a*", NULL);
    expect_lines("standby kept\nstandby a* b*\n", "standby", "kept a* b*", NULL);
    expect_lines("standby no\nstandby a*\n", "standby", "a*", NULL);
    expect_lines("standby a*\nstandby yes\n", "standby", "yes", NULL);
    expect_lines("standby yes\nstandby no\n", "standby", "no", NULL);
    assert_int_equal(PARSE("--keep", "c*", "--keep=d*"), OPTIONS_RUN);
    expect_shown("keep", "c* d*");
}

static void words_that_a_later_line_replaces_are_named(void **state)
{
    char lines[2 * OPTION_VALUE_MAX], last[OPTION_VALUE_MAX], text[OPTION_WARNING_MAX];
    size_t keep = 0;

    (void)state;
    expect_lines("standby a*\nstandby no\n", "standby", "no", "replaced 'a*'");
    expect_lines("standby yes\nstandby a*\n", "standby", "a*", "replaced 'yes'");
    expect_lines("cluster-seeds a b\ncluster-seeds c\ncluster-seeds b\n", "cluster-seeds", "b",
                 "replaced 'a c'");
    expect_lines("bind 10.0.0.1\nbind 127.0.0.1\n", "bind", "127.0.0.1", "replaced '10.0.0.1'");
    expect_lines("bind 10.0.0.1\nbind 0.0.0.0\n", "bind", "0.0.0.0", NULL);
    /* The node starts with these, although the lines together would be no valid value. */
    expect_lines("keep sessions db:2\nkeep db:1\n", "keep", "db:2 db:1", "replaced 'sessions'");
    snprintf(last, sizeof last, "%01020d*", 0);
    snprintf(lines, sizeof lines, "keep db:1\nkeep %s\n", last);
    expect_lines(lines, "keep", last, "replaced 'db:1'");
    /* The command line wins over the file. */
    expect_lines("keep db:1\n", "keep", "db:1", NULL);
    assert_int_equal(PARSE("--keep", "a*"), OPTIONS_RUN);
    expect_shown("keep", "a*");
    while (strcmp(options_name(keep), "keep") != 0)
        keep++;
    assert_true(options_warning(&o, keep, text));
    assert_int_equal(options_change(&o, "keep", "b*", &err), OPTION_OK);
    assert_false(options_warning(&o, keep, text));
}

static void values_that_are_surely_mistakes_are_explained(void **state)
{
    (void)state;
    expect_lines("keep db:*\n", "keep", "db:*", "keep: db:* keeps no database");
    expect_lines("keep db:1,session:*\n", "keep", "db:1,session:*", "Write spaces");
    expect_lines("keep db:16\n", "keep", "db:16", "the last database is 15");
    expect_lines("keep db:15 db:users:* *\n", "keep", "db:15 db:users:* *", NULL);
    expect_lines("keep-memory 70\n", "keep-memory", "70", "70 means 70 bytes");
    expect_lines("keep-memory 0%\n", "keep-memory", "0", "refuses all");
    expect_lines("keep-memory 1%\nmaxmemory-clients 0\n", "keep-memory", "1%", NULL);
    expect_lines("maxmemory-clients 10\n", "maxmemory-clients", "10", "10 means 10 bytes");
    expect_lines("standby YES\n", "standby", "YES", "only the key with this name");
    expect_lines("standby db:1\n", "standby", "db:1", "copies no database");
    expect_lines("standby kept\n", "standby", "kept", "copies nothing");
    expect_lines("standby a*,b*\n", "standby", "a*,b*", "single pattern");
    expect_lines("standby yes\nconsistency available\n", "standby", "yes", "needs consistency strict");
    expect_lines("standby kept\nkeep a*\ncluster-enabled no\n", "standby", "kept", "not in a cluster");
}

static void traps_of_a_redis_configuration_are_explained(void **state)
{
#define SINGLE "cluster-enabled no\nmaxmemory 1gb\nrdbchecksum no\n"
    (void)state;
    expect_lines(SINGLE "maxmemory-policy volatile-lru\n", "save-file", "",
                 "loses all of them when it stops");
    expect_lines(SINGLE "maxmemory-policy volatile-lru\nsave 60 1\naccept-redis-conf yes\n", "save-file", "",
                 "loses all of them when it stops");
    expect_lines(SINGLE "maxmemory-policy volatile-lru\nsave ''\n", "save-file", "", NULL);
    expect_lines(SINGLE "maxmemory-policy volatile-lru\nsave-file items\n", "save-file", "items", NULL);
    expect_lines(SINGLE "keep db:1\nappendonly yes\n", "save-file", "", NULL);
    expect_lines(SINGLE "keep *\nappendonly yes\n", "keep-memory", "50%", "Write keep-memory 100%");
    expect_lines("rdbchecksum no\nmaxmemory-policy noeviction\n", "save-file", "", "at most 1 GB");
    expect_lines("save-file /data/dump.rdb\n", "keep", "", "the name of a file of Redis");
    expect_lines("keep *\nmaxmemory-policy allkeys-lru\n", "keep", "*", "allkeys-lru evicts nothing");
    expect_lines("keep *\nmaxmemory-policy volatile-ttl\n", "keep", "*", "volatile-ttl evicts nothing");
    expect_lines("keep *\nmaxmemory-policy noeviction\n", "keep", "*", NULL);
    expect_lines("backup-max-age 60\n", "keep", "", "no backup can succeed");
    expect_lines("cluster-enabled no\n", "save-file", "", NULL); /* nothing here is for Redis */
    assert_int_equal(PARSE("--appendonly", "yes"), OPTIONS_WRONG);
    assert_non_null(strstr(err.text, "maxmemory-policy noeviction for all keys"));
    assert_int_equal(PARSE("--appendonly", "yes", "--maxmemory-policy", "allkeys-lru"), OPTIONS_WRONG);
    assert_null(strstr(err.text, "keep *"));
    assert_non_null(strstr(err.text, "save-file items. With accept-redis-conf, the node starts without it"));
#undef SINGLE
}

static void a_configuration_for_redis_gets_its_default_policy(void **state)
{
#define FOR_REDIS "maxmemory 1gb\nsave ''\n"
    (void)state;
    expect_lines(FOR_REDIS, "maxmemory-policy", "noeviction", "So the policy is noeviction");
    expect_lines(FOR_REDIS "maxmemory-policy noeviction\n", "maxmemory-policy", "noeviction", NULL);
    expect_lines(FOR_REDIS "maxmemory-policy allkeys-lru\n", "maxmemory-policy", "allkeys-lru", NULL);
    expect_lines(FOR_REDIS "keep db:1\n", "maxmemory-policy", "allkeys-adaptive", NULL);
    expect_lines("maxmemory 1gb\n", "maxmemory-policy", "allkeys-adaptive", NULL);
    expect_lines(FOR_REDIS "cluster-enabled no\nappendonly yes\n", "appendonly", "yes",
                 "So the policy is noeviction");
    expect_lines("maxmemory 1gb\ncluster-enabled no\nappendonly yes\naccept-redis-conf yes\n", "appendonly",
                 "yes", "So the policy is noeviction");
#undef FOR_REDIS
}

/* The image names its own file first. /dev/null stands for both files. */
static void the_command_of_a_redis_container_may_follow_a_file(void **state)
{
    (void)state;
    assert_int_equal(PARSE("/dev/null", "/dev/null", "--port", "7000"), OPTIONS_RUN);
    assert_false(o.replaces_redis);
    assert_int_equal(PARSE("/dev/null", "redis-server", "--port", "7001"), OPTIONS_RUN);
    assert_true(o.replaces_redis);
    assert_int_equal(PARSE("/dev/null", "/usr/bin/valkey-server", "/dev/null", "--port", "7002"),
                     OPTIONS_RUN);
    expect_shown("port", "7002");
    assert_int_equal(PARSE("/dev/null", "/dev/null", "/dev/null"), OPTIONS_WRONG);
}

static void expect_advice(enum options_verdict verdict, const char *advice)
{
    assert_int_equal(verdict, OPTIONS_WRONG);
    if (strstr(err.text, advice) == NULL)
        fail_msg("%s", err.text);
}

static void flags_of_memcached_get_our_options(void **state)
{
    (void)state;
    expect_advice(
        PARSE("-m", "256", "-c2048", "-I", "2M", "-t", "8", "-vv", "-U", "0"),
        "For -m, write --maxmemory 256mb. For -c, write --maxclients 2048. For -I, write "
        "--max-item-size 2mb. For -t, write --threads 8. For -vv, write --loglevel debug. Leave out -U");
    expect_advice(PARSE("-p", "11212"), "--memcache-port 11212");
    expect_advice(PARSE("-l", "::1", "-u", "cache"),
                  "For -l, write --bind ADDRESS. For -u, write --user NAME");
    expect_advice(PARSE("--memory-limit=128", "--threads=2", "--conn-limit", "9"),
                  "For --memory-limit, write --maxmemory 128mb. For --conn-limit, write --maxclients 9.");
    expect_advice(PARSE("--threads", "2", "-m", "64"), "--maxmemory 64mb");
    expect_advice(PARSE("/dev/null", "memcached", "-m 32"), "'memcached'. Corral does not take the flags of "
                                                            "memcached. For -m, write --maxmemory 32mb");
    expect_advice(PARSE("memcached"), "leave out the word 'memcached'");
    expect_advice(PARSE("-port", "1"), "'-port' was not expected");
    expect_advice(PARSE("--maxmemry", "1", "--requirepass", "-m5"), "did you mean 'maxmemory'");
    expect_advice(PARSE("--port=11211"), "write --memcache-port");
    assert_int_equal(PARSE("--port=11211", "--memcache-port", "0", "--requirepass", "-m"), OPTIONS_RUN);
    assert_false(load("-m 512\n"));
    assert_non_null(strstr(err.text, ":1: Corral does not take the flags of memcached. For -m, write"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(defaults_are_the_documented_ones),
        TEST(traps_of_a_redis_configuration_are_explained),
        TEST(a_configuration_for_redis_gets_its_default_policy),
        TEST(the_command_of_a_redis_container_may_follow_a_file),
        TEST(flags_of_memcached_get_our_options),
        TEST(values_come_back_as_config_get_shows_them),
        TEST(sizes_know_both_kinds_of_units),
        TEST(bad_values_are_refused_and_change_nothing),
        TEST(strings_have_a_longest_length),
        TEST(the_policy_list_can_be_decided_elsewhere),
        TEST(a_running_node_keeps_what_is_fixed),
        TEST(unknown_names_get_a_suggestion),
        TEST(the_command_line_sets_options),
        TEST(lines_of_keep_and_standby_add_up),
        TEST(words_that_a_later_line_replaces_are_named),
        TEST(values_that_are_surely_mistakes_are_explained),
        TEST(the_command_line_says_what_is_wrong),
        TEST(words_that_are_too_long_together_are_refused),
        TEST(what_clients_are_told_is_a_name_or_an_address),
        TEST(some_arguments_ask_for_a_text),
        TEST(a_file_sets_options),
        TEST(a_quote_may_begin_inside_a_word),
        TEST(a_file_says_what_is_wrong_and_where),
        TEST(the_command_line_wins_over_the_file),
        TEST(the_sample_with_all_marks_removed_is_the_default),
        TEST(help_and_manual_name_every_option),
        TEST(every_row_takes_what_it_prints),
        cmocka_unit_test(passwords_are_removed_from_the_command_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
