/* test_redis_options.c - which options of a real redis.conf a node accepts, and why it refuses others. */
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
#include "server/options/options_rewrite.h"

#define REASON_SAVE                                                                                          \
    "argument can only be '': Corral writes to disk only when it stops, to its save-file; with "             \
    "accept-redis-conf, the node starts and ignores it"

static struct options o;
static struct option_error err;
static char folder[] = "/tmp/corral_test_redis_options.XXXXXX";

static int set_up(void **state)
{
    (void)state;
    strcpy(folder + strlen(folder) - 6, "XXXXXX");
    assert_non_null(mkdtemp(folder));
    options_defaults(&o);
    memset(&err, 0, sizeof err);
    return 0;
}

static int tear_down(void **state)
{
    char command[128];

    (void)state;
    options_free(&o);
    snprintf(command, sizeof command, "rm -r '%s'", folder);
    assert_int_equal(system(command), 0);
    return 0;
}

/* Returns the path of a file in the folder of this test. */
static const char *path_of(const char *name)
{
    static char path[4][128];
    static unsigned next;

    next = (next + 1) % 4;
    snprintf(path[next], sizeof path[next], "%s/%s", folder, name);
    return path[next];
}

static void write_bytes(const char *name, const void *bytes, size_t len)
{
    FILE *f = fopen(path_of(name), "w");

    assert_non_null(f);
    assert_int_equal(fwrite(bytes, 1, len, f), len);
    assert_int_equal(fclose(f), 0);
}

static bool load(const char *text)
{
    write_bytes("conf", text, strlen(text));
    return options_load_file(&o, path_of("conf"), &err);
}

static void expect_shown(const char *name, const char *want)
{
    char got[OPTION_VALUE_MAX];

    assert_true(options_get(&o, name, got));
    assert_string_equal(got, want);
}

static void reset_options(void)
{
    options_free(&o);
    options_defaults(&o);
}

static void expect_load_error(const char *text, const char *reason)
{
    char want[OPTION_ERROR_MAX];

    reset_options();
    assert_false(load(text));
    snprintf(want, sizeof want, "%s:%s", path_of("conf"), reason);
    assert_string_equal(err.text, want);
}

static void what_does_nothing_here_is_taken_and_shown(void **state)
{
    (void)state;
    expect_shown("maxmemory-samples", "5");
    expect_shown("auto-aof-rewrite-min-size", "67108864");
    assert_int_equal(options_given(&o, "maxmemory-samples"), OPTION_DEFAULT);
    assert_true(load("maxmemory-samples 10\n"
                     "Lazyfree-Lazy-Eviction YES\n"
                     "auto-aof-rewrite-min-size 1gb\n"
                     "oom-score-adj-values 0 100 200\n"
                     "slave-read-only no\n"
                     "appendfilename \"a b.aof\"\n"));
    expect_shown("maxmemory-samples", "10");
    expect_shown("lazyfree-lazy-eviction", "yes");
    expect_shown("auto-aof-rewrite-min-size", "1073741824");
    expect_shown("oom-score-adj-values", "0 100 200");
    expect_shown("replica-read-only", "no");
    expect_shown("slave-read-only", "no");
    expect_shown("appendfilename", "a b.aof");
    assert_int_equal(options_given(&o, "maxmemory-samples"), OPTION_GIVEN);
    expect_load_error("maxmemory-samples many\n",
                      "1: 'maxmemory-samples' cannot be 'many': argument couldn't be parsed into an integer");
    expect_load_error("activedefrag 1\n", "1: 'activedefrag' cannot be '1': argument must be 'yes' or 'no'");
}

static void a_valkey_conf_of_version_9_is_taken(void **state)
{
    (void)state;
    assert_true(load("rdb-version-check strict\n"
                     "mptcp no\n"
                     "repl-mptcp no\n"
                     "rdma-port 0\n"
                     "import-mode no\n"
                     "tls-auto-reload-interval 3600\n"
                     "cluster-config-save-behavior sync\n"
                     "cluster-preferred-endpoint-type hostname\n"
                     "slot-migration-max-failover-repl-bytes -1\n"));
    expect_shown("tls-auto-reload-interval", "3600");
    expect_load_error("rdma-port 6379\n",
                      "1: 'rdma-port' cannot be '6379': argument can only be '0': clients connect by TCP or "
                      "a Unix socket; with accept-redis-conf, the node starts and ignores it");
}

static void tls_cluster_is_taken_where_links_are_encrypted(void **state)
{
    (void)state;
    assert_true(load("tls-cluster yes\n"));
    reset_options();
    assert_true(load("tls-cluster yes\ncluster-enabled yes\ncluster-secret-file /etc/secret\n"));
    expect_load_error("tls-cluster yes\ncluster-enabled yes\n",
                      "1: 'tls-cluster' cannot be 'yes': argument can only be 'no': links between nodes are "
                      "encrypted if there is a cluster-secret-file, and cluster-links is not clear");
}

static void what_promises_nothing_is_taken(void **state)
{
    (void)state;
    assert_true(
        load("save \"\"\nappendonly no\nreplicaof no one\nmin-slaves-to-write 0\ntls-port 0\naclfile ''\n"));
    expect_shown("save", "");
    expect_shown("slaveof", "");
}

static void a_broken_promise_is_refused_with_all_that_are(void **state)
{
    (void)state;
    expect_load_error("port 1\nsave 900 1\nsave 300 10\n",
                      "2: 'save' cannot be '900 1 300 10': " REASON_SAVE);
    expect_load_error("min-replicas-to-write 1\nreplicaof 10.0.0.1 6379\nsave 60 1\n",
                      "3: 'save' cannot be '60 1': " REASON_SAVE ". The same for replicaof");
    reset_options();
    assert_true(load("save 900 1\nsave \"\"\n")); /* the last line counts */
}

static void min_replicas_to_write_needs_a_replica(void **state)
{
    (void)state;
    assert_true(load("cluster-enabled yes\nstandby kept\nmin-slaves-to-write 1\n"));
    expect_shown("min-replicas-to-write", "1");
    reset_options();
    assert_false(load("cluster-enabled yes\nstandby kept\nmin-replicas-to-write 2\n"));
    reset_options();
    assert_false(load("cluster-enabled yes\nmin-replicas-to-write 1\n"));
    reset_options();
    assert_true(load("min-replicas-to-write 1\naccept-redis-conf yes\n"));
    expect_shown("min-replicas-to-write", "0");
}

static void accept_redis_conf_takes_it_wherever_it_stands(void **state)
{
    char *args[] = {"corrald", NULL, "--accept-redis-conf", "--port", "7000"};

    (void)state;
    assert_true(
        load("appendonly yes\nmaxmemory-policy lru\nsave 900 1\nsave 300 10\naccept-redis-conf yes\n"));
    expect_shown("appendonly", "no");
    expect_shown("save", "");
    reset_options();
    write_bytes("conf", "appendonly yes\n", 15);
    args[1] = (char *)(uintptr_t)path_of("conf");
    assert_int_equal(options_parse_args(&o, 5, args, &err), OPTIONS_RUN);
    assert_true(o.accept_redis_conf);
    assert_int_equal(o.port, 7000);
    assert_int_equal(options_change(&o, "replicaof", "a 1", &err), OPTION_BAD_VALUE);
    assert_int_equal(options_change(&o, "appendonly", "no", &err), OPTION_OK);
}

static void what_guards_is_never_taken_unkept(void **state)
{
    (void)state;
    expect_load_error(
        "port 26379\nSentinel monitor mymaster 127.0.0.1 6379 2\n",
        "2: 'Sentinel': this file is for redis-sentinel, which Corral does not need: set sentinel-port "
        "and sentinel-name in the files of the nodes");
    expect_load_error("accept-redis-conf yes\nrename-command FLUSHALL \"\"\n",
                      "2: 'rename-command': commands keep their names; rules for users say who may use which "
                      "(ACL SETUSER)");
}

static void command_lines_of_compose_files_are_taken(void **state)
{
    char *args[] = {"corrald",    "redis-server", "--save 60 1",         "--appendonly",    "no",
                    "--loglevel", "warning",      "--accept-redis-conf", "--maxmemory 64mb"};
    char *plain[] = {"corrald", "--save", "60", "1", "--loglevel", "warning"};

    (void)state;
    assert_int_equal(options_parse_args(&o, 9, args, &err), OPTIONS_RUN);
    expect_shown("save", "");
    expect_shown("loglevel", "warning");
    expect_shown("maxmemory", "67108864");
    reset_options();
    assert_int_equal(options_parse_args(&o, 6, plain, &err), OPTIONS_WRONG);
    assert_string_equal(err.text, "option 'save' cannot be '60 1': " REASON_SAVE);
}

static void values_that_redis_takes_become_the_nearest_that_fit(void **state)
{
    static const struct {
        const char *name, *value, *shown;
    } cases[] = {
        {"hz", "1000", "500"},
        {"hz", "0", "1"},
        {"timeout", "2147483647", "31536000"},
        {"maxclients", "4294967295", "1000000"},
        {"maxmemory", "20000gb", "17592186044416"},
        {"maxmemory", "18446744073709551615", "17592186044416"},
        {"slowlog-max-len", "100000", "16384"},
        {"slowlog-log-slower-than", "9223372036854775807", "2147483647"},
        {"proto-max-bulk-len", "1gb", "536870912"},
        {"maxmemory-clients", "0%", "0"},
        {"maxmemory-clients", "5%", "5%"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(options_change(&o, cases[i].name, cases[i].value, &err), OPTION_OK);
        expect_shown(cases[i].name, cases[i].shown);
    }
    assert_int_equal(options_given(&o, "hz"), OPTION_FITTED);
    assert_int_equal(options_change(&o, "hz", "20", &err), OPTION_OK);
    assert_int_equal(options_given(&o, "hz"), OPTION_GIVEN);
    assert_int_equal(options_change(&o, "hz", "-1", &err), OPTION_BAD_VALUE);
    assert_string_equal(err.text, "argument must be between 1 and 500 inclusive");
    assert_int_equal(options_change(&o, "maxclients", "0", &err), OPTION_BAD_VALUE);
    assert_int_equal(options_change(&o, "maxmemory-clients", "101%", &err), OPTION_BAD_VALUE);
}

static void classes_of_clients_become_two_options(void **state)
{
    (void)state;
    assert_true(load("client-output-buffer-limit normal 0 0 0\n"
                     "client-output-buffer-limit replica 256mb 64mb 60\n"
                     "client-output-buffer-limit pubsub 48mb 8mb 60\n"));
    expect_shown("client-output-buffer-limit", "normal 0 0 0 slave 0 0 0 pubsub 50331648 0 0");
    expect_shown("client-output-buffer-limit-pubsub", "50331648");
    assert_int_equal(options_change(&o, "client-output-buffer-limit",
                                    "normal 1mb 0 0 slave 0 0 0 pubsub 2mb 1mb 60", &err),
                     OPTION_OK);
    expect_shown("client-output-buffer-limit", "normal 1048576 0 0 slave 0 0 0 pubsub 2097152 0 0");
    assert_int_equal(options_change(&o, "client-output-buffer-limit", "", &err), OPTION_OK);
    expect_shown("client-output-buffer-limit", "normal 1048576 0 0 slave 0 0 0 pubsub 2097152 0 0");
    expect_shown("client-output-buffer-limit-pubsub", "2097152");
    assert_int_equal(options_change(&o, "client-output-buffer-limit", "normal 1 0", &err), OPTION_BAD_VALUE);
    assert_int_equal(options_change(&o, "client-output-buffer-limit", "pubsub 1gb 0 0 other 1 0 0", &err),
                     OPTION_BAD_VALUE);
    assert_string_equal(err.text, "'other' is no class of clients: there are normal, replica and pubsub");
    expect_shown("client-output-buffer-limit-pubsub",
                 "2097152"); /* an invalid list changes neither of the two options */
}

/* ---- files as editors save them ---- */

static size_t as_utf16(const char *text, bool mark, bool big_endian, char *out)
{
    size_t n = 0;

    if (mark) {
        out[n++] = (char)(big_endian ? 0xfe : 0xff);
        out[n++] = (char)(big_endian ? 0xff : 0xfe);
    }
    for (; *text != '\0'; text++) {
        out[n + big_endian] = *text;
        out[n + !big_endian] = '\0';
        n += 2;
    }
    return n;
}

static void expect_same(const char *bytes, size_t len)
{
    reset_options();
    write_bytes("conf", bytes, len);
    assert_true(options_load_file(&o, path_of("conf"), &err));
    assert_int_equal(o.port, 7000);
    assert_int_equal(o.maxclients, 77);
    expect_shown("appendfsync", "no");
}

static void encodings_and_line_ends_make_no_difference(void **state)
{
    static const char clean[] = "# x\nport 7000\nmaxclients 77\nappendfsync no\n";
    static const char *const same[] = {
        "\xef\xbb\xbfport 7000\nmaxclients 77\nappendfsync no\n",
        "# x\r\nPORT\t7000  \r\n\r\nMaxClients 77\t\r\nappendfsync no",
        "# x\rport 7000\rmaxclients 77\rappendfsync no\r",
        "port 7000\n\xef\xbb\xbfmaxclients 77\nappendfsync no\n",
        "port \"7000\"\n  maxclients '77'\nappendfsync no\n\f\n",
    };
    char wide[2 * sizeof clean + 2];

    (void)state;
    expect_same(clean, strlen(clean));
    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++)
        expect_same(same[i], strlen(same[i]));
    for (int big_endian = 0; big_endian < 2; big_endian++) {
        expect_same(wide, as_utf16(clean, true, big_endian, wide));
        write_bytes("conf", wide, as_utf16(clean, false, big_endian, wide));
        assert_false(options_load_file(&o, path_of("conf"), &err));
    }
}

static void wide_characters_become_utf8(void **state)
{
    /* requirepass with an e-acute, a euro sign and a G clef */
    static const char utf16[] = "\xff\xfe"
                                "r\0e\0q\0u\0i\0r\0e\0p\0a\0s\0s\0 \0\xe9\0\xac\x20\x34\xd8\x1e\xdd\n";

    (void)state;
    write_bytes("conf", utf16, sizeof utf16); /* the zero byte at the end belongs to the last character */
    assert_true(options_load_file(&o, path_of("conf"), &err));
    assert_string_equal(o.requirepass, "\xc3\xa9\xe2\x82\xac\xf0\x9d\x84\x9e");
}

/* ---- include ---- */

static void included_files_stand_where_they_are_named(void **state)
{
    char text[512];

    (void)state;
    write_bytes("a.conf", "port 1\nhz 20\n", 13);
    write_bytes("b.conf", "port 2\n", 7);
    snprintf(text, sizeof text, "hz 30\ninclude %s/*.conf\ninclude %s/none-*.conf\nmaxclients 5\n", folder,
             folder);
    assert_true(load(text));
    assert_int_equal(o.port, 2);
    assert_int_equal(o.hz, 20);
    assert_int_equal(o.maxclients, 5);
    assert_string_equal(o.file, path_of("conf")); /* CONFIG REWRITE writes this file */
}

static void an_include_that_cannot_be_is_said(void **state)
{
    char text[512], want[OPTION_ERROR_MAX];

    (void)state;
    expect_load_error("include\n", "1: 'include': the path of a file is missing");
    expect_load_error("\ninclude /no/such/file\n",
                      "2: 'include' cannot be '/no/such/file': No such file or directory");
    expect_load_error("include /\n", "1: 'include' cannot be '/': Is a directory");
    snprintf(text, sizeof text, "include %s\n", path_of("conf"));
    assert_false(load(text));
    assert_non_null(strstr(err.text, "more than 16 files include each other"));
    write_bytes("bad.conf", "port x\n", 7);
    snprintf(text, sizeof text, "include %s\n", path_of("bad.conf"));
    assert_false(load(text));
    snprintf(want, sizeof want, "%s:1: 'port' cannot be 'x'", path_of("bad.conf"));
    assert_memory_equal(err.text, want, strlen(want));
}

/* ---- CONFIG REWRITE ---- */

static void expect_rewritten(const char *want)
{
    char got[2048] = "";
    FILE *f;

    if (!options_rewrite(&o, &err))
        fail_msg("%s", err.text);
    assert_non_null(f = fopen(path_of("conf"), "r"));
    got[fread(got, 1, sizeof got - 1, f)] = '\0';
    fclose(f);
    assert_string_equal(got, want);
}

/* Like expect_rewritten(), for a file with these users. */
static void expect_users_rewritten(const char *users, const char *want)
{
    free(o.users);
    o.users = strdup(users);
    expect_rewritten(want);
}

static void user_has_two_meanings(void **state)
{
    (void)state;
    assert_true(load("user corral\n")); /* the system user of the process */
    assert_string_equal(o.user, "corral");
    assert_null(o.users);
    reset_options();
    assert_true(load("port 1\nuser a on \">two words\" ~x\nuser corral\nuser b off\n# end\n"));
    assert_string_equal(o.user, "corral");
    assert_string_equal(o.users, "user\x1f"
                                 "a\x1fon\x1f>two words\x1f~x\nuser\x1f"
                                 "b\x1foff\n");
    assert_true(options_have_secret(&o));
    expect_users_rewritten("user a off\nuser c on\n", "port 1\nuser a off\nuser c on\nuser corral\n# end\n");
    expect_users_rewritten("", "port 1\nuser corral\n# end\n");
    expect_users_rewritten("user d on\n", "port 1\nuser corral\n# end\nuser d on\n");
    expect_load_error("user a \"\" on\n", "1: 'user': one of its words is empty or contains a line end");
}

static void change(const char *name, const char *value)
{
    assert_int_equal(options_change(&o, name, value, &err), OPTION_OK);
}

static void a_redis_conf_is_rewritten_line_by_line(void **state)
{
    static const char conf[] = "# mine\r\nmaxmemory-samples 7\r\nclient-output-buffer-limit normal 0 0 0\n"
                               "client-output-buffer-limit pubsub 48mb 8mb 60\nsave 900 1\nsave 300 10\n"
                               "accept-redis-conf yes\nhz 1000";

    (void)state;
    assert_true(load(conf));
    expect_rewritten("# mine\r\nmaxmemory-samples 7\r\nclient-output-buffer-limit normal 0 0 0\n"
                     "client-output-buffer-limit pubsub 48mb 8mb 60\nsave 900 1\nsave 300 10\n"
                     "accept-redis-conf yes\nhz 1000\n");
    change("client-output-buffer-limit", "1mb");
    change("maxmemory-samples", "9");
    change("save", "");
    change("activedefrag", "yes");
    expect_rewritten("# mine\r\nmaxmemory-samples 9\nclient-output-buffer-limit 1mb\nsave \"\"\n"
                     "accept-redis-conf yes\nhz 1000\n\n# Added by CONFIG REWRITE\n"
                     "client-output-buffer-limit-pubsub 48mb\nactivedefrag yes\n");
}

static void included_options_are_overruled_behind_them(void **state)
{
    char text[512], want[1024];

    (void)state;
    write_bytes("a.conf", "hz 20\nherd-protect a:*\n", 23);
    snprintf(text, sizeof text, "include %s\nport 7000\n", path_of("a.conf"));
    assert_true(load(text));
    expect_rewritten(text);
    change("hz", "30");
    change("herd-protect", "b:*");
    snprintf(want, sizeof want, "%s\n# Added by CONFIG REWRITE\nhz 30\nherd-protect \"\"\nherd-protect b:*\n",
             text);
    expect_rewritten(want);
    reset_options();
    assert_true(options_load_file(&o, path_of("conf"), &err));
    assert_string_equal(o.herd_protect, "b:*");
}

/* ---- the table ---- */

static void every_name_leads_to_a_value_that_is_taken(void **state)
{
    (void)state;
    assert_true(options_count_all() > options_count() + 150);
    for (size_t i = options_count(); i < options_count_all(); i++) {
        char value[OPTION_VALUE_MAX];

        assert_non_null(options_find(options_name(i)));
        assert_true(options_get(&o, options_name(i), value));
        assert_int_equal(options_set(&o, options_name(i), value, &err), OPTION_OK);
        expect_shown(options_name(i), value);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_does_nothing_here_is_taken_and_shown),
        TEST(a_valkey_conf_of_version_9_is_taken),
        TEST(tls_cluster_is_taken_where_links_are_encrypted),
        TEST(what_promises_nothing_is_taken),
        TEST(a_broken_promise_is_refused_with_all_that_are),
        TEST(min_replicas_to_write_needs_a_replica),
        TEST(accept_redis_conf_takes_it_wherever_it_stands),
        TEST(what_guards_is_never_taken_unkept),
        TEST(user_has_two_meanings),
        TEST(command_lines_of_compose_files_are_taken),
        TEST(values_that_redis_takes_become_the_nearest_that_fit),
        TEST(classes_of_clients_become_two_options),
        TEST(encodings_and_line_ends_make_no_difference),
        TEST(wide_characters_become_utf8),
        TEST(included_files_stand_where_they_are_named),
        TEST(an_include_that_cannot_be_is_said),
        TEST(a_redis_conf_is_rewritten_line_by_line),
        TEST(included_options_are_overruled_behind_them),
        TEST(every_name_leads_to_a_value_that_is_taken),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
