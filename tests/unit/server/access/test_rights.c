/* test_rights.c - the rules for users: their meaning, wrong rules, and their text, which must create the same
 * rules again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/access/users.h"

enum { GET, SET, SELECT, CONFIG, CONFIG_GET, CONFIG_SET, SORT, PUBLISH };

static struct catalogue_row rows[] = {
    [GET] = {.name = "get"},
    [SET] = {.name = "set"},
    [SELECT] = {.name = "select"},
    [CONFIG] = {.name = "config", .subcommands = 2},
    [CONFIG_GET] = {.name = "config|get", .family = 1},
    [CONFIG_SET] = {.name = "config|set", .family = 2},
    [SORT] = {.name = "sort"},
    [PUBLISH] = {.name = "publish"},
};
static const struct catalogue catalogue = {rows, sizeof rows / sizeof *rows};

static const char hash_of_pw[] = "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";

static struct users *users;
static char err[512];

static int set_up(void **state)
{
    (void)state;
    rows[GET].categories = category_bit(slice_of("read")) | category_bit(slice_of("string"));
    rows[SET].categories = category_bit(slice_of("write")) | category_bit(slice_of("string"));
    rows[CONFIG_SET].categories = category_bit(slice_of("admin"));
    rows[CONFIG_GET].categories = category_bit(slice_of("admin"));
    rows[SORT].categories = category_bit(slice_of("write"));
    users = users_new(&catalogue, false);
    assert_non_null(users);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    users_free(&users);
    return 0;
}

/* Changes the user u. `rules` contains the rules, separated by spaces. */
static bool change(const char *rules)
{
    struct slice words[16];
    size_t len = 0;

    for (const char *at = rules; *at != '\0'; at += strspn(at, " ")) {
        words[len] = (struct slice){(const uint8_t *)at, strcspn(at, " ")};
        at += words[len++].len;
    }
    return users_change(users, slice_of("u"), words, len, err, sizeof err);
}

static const char *text(void)
{
    return users_find(users, slice_of("u"))->rights->text;
}

static void check_text(const char *rules, const char *expected)
{
    assert_true(change(rules));
    assert_string_equal(text(), expected);
}

static void check_refused(const char *rule, const char *why)
{
    char expected[512];

    snprintf(expected, sizeof expected, "Error in ACL SETUSER modifier '%s': %s", rule, why);
    assert_false(change(rule));
    assert_string_equal(err, expected);
}

static enum access ask(int command, const char *first_word, const char *key, unsigned use)
{
    const struct request_word word = {.word = 1, .name = slice_of(key != NULL ? key : ""), .use = use};
    const struct request_rights request = {.command = command,
                                           .name = rows[command].name,
                                           .first_word = slice_of(first_word),
                                           .keys = &word,
                                           .keys_len = key != NULL};
    uint32_t at;

    return rights_check(users_find(users, slice_of("u"))->rights, &request, &at);
}

static enum access subscribe(const char *channel, bool is_pattern)
{
    const struct request_word word = {.word = 1, .name = slice_of(channel), .is_pattern = is_pattern};
    const struct request_rights request = {.command = -1, .channels = &word, .channels_len = 1};
    uint32_t at;

    return rights_check(users_find(users, slice_of("u"))->rights, &request, &at);
}

/* ---- tests ---- */

static void somebody_new_may_do_nothing(void **state)
{
    (void)state;
    check_text("", "off resetchannels -@all");
    assert_int_equal(ask(GET, "a", "a", KEY_READ), ACCESS_NO_COMMAND);
    assert_int_equal(subscribe("c", false), ACCESS_NO_CHANNEL);
    assert_false(rights_open(users_find(users, slice_of("u"))->rights, slice_of("")));
}

static void text_is_as_redis_writes_it(void **state)
{
    char all[512];

    (void)state;
    assert_string_equal(users_default(users)->rights->text, "on nopass ~* &* +@all");
    snprintf(all, sizeof all,
             "on %s ~app:* %%R~x:* resetchannels &ch -@all +@read +config|get -set "
             "(~b resetchannels -@all +set)",
             hash_of_pw);
    check_text("on >pw ~app:* %R~x:* &ch +@read +config|get -set (+set ~b)", all);
    check_text("", all); /* the text creates the same rules again */
    check_text("clearselectors reset +@all -config +config|get",
               "off resetchannels +@all -config +config|get");
    check_text("+config", "off resetchannels +@all +config");
    check_text("%RW~* ~a", "off %RW~* ~a resetchannels +@all +config"); /* "~*" without allkeys, because redis
                                                                           accepts no pattern after it */
    check_text("~b", "off %RW~* ~a ~b resetchannels +@all +config");
}

static void commands_and_categories_follow_their_order(void **state)
{
    (void)state;
    assert_true(change("allkeys +@string -set"));
    assert_int_equal(ask(GET, "a", "a", KEY_READ), ACCESS_GIVEN);
    assert_int_equal(ask(SET, "a", "a", KEY_WRITE), ACCESS_NO_COMMAND);
    assert_true(change("+@write"));
    assert_int_equal(ask(SET, "a", "a", KEY_WRITE), ACCESS_GIVEN);
    assert_true(change("-@string +config -config|set +select|0"));
    assert_int_equal(ask(SET, "a", "a", KEY_WRITE), ACCESS_NO_COMMAND);
    assert_int_equal(ask(CONFIG_GET, "get", NULL, 0), ACCESS_GIVEN);
    assert_int_equal(ask(CONFIG_SET, "set", NULL, 0), ACCESS_NO_COMMAND);
    assert_int_equal(ask(SELECT, "0", NULL, 0), ACCESS_GIVEN);
    assert_int_equal(ask(SELECT, "1", NULL, 0), ACCESS_NO_COMMAND);
    assert_true(change("-select"));
    assert_int_equal(ask(SELECT, "0", NULL, 0), ACCESS_NO_COMMAND);
}

static void only_a_star_behind_plain_bytes_means_a_prefix(void **state)
{
    (void)state;
    assert_true(change("+@all ~a:* ~b?* ~[cd]* ~e\\* ~f*g* ~h"));
    for (const char *const *key = (const char *[]){"a:", "a:1", "b1", "d", "e*", "f1g", "h", NULL}; *key;
         key++)
        assert_int_equal(ask(GET, "", *key, KEY_READ), ACCESS_GIVEN);
    for (const char *const *key = (const char *[]){"", "a", "A:1", "b", "[cd]", "e", "e\\1", "f", "h1", NULL};
         *key; key++)
        assert_int_equal(ask(GET, "", *key, KEY_READ), ACCESS_NO_KEY);
}

static void keys_are_read_and_written_by_their_patterns(void **state)
{
    (void)state;
    assert_true(change("+@all ~both:* %R~in:* %W~out:*"));
    assert_int_equal(ask(GET, "", "both:1", KEY_READ | KEY_WRITE), ACCESS_GIVEN);
    assert_int_equal(ask(GET, "", "in:1", KEY_READ), ACCESS_GIVEN);
    assert_int_equal(ask(GET, "", "in:1", KEY_WRITE), ACCESS_NO_KEY);
    assert_int_equal(ask(GET, "", "out:1", KEY_WRITE), ACCESS_GIVEN);
    assert_int_equal(ask(GET, "", "out:1", KEY_READ), ACCESS_NO_KEY);
    assert_int_equal(ask(GET, "", "out:1", 0), ACCESS_GIVEN);
    assert_true(change("%W~in:*"));
    assert_int_equal(ask(GET, "", "in:1", KEY_READ | KEY_WRITE), ACCESS_GIVEN);
}

static void one_selector_must_let_all_of_it_through(void **state)
{
    (void)state;
    assert_true(change("+get ~a (+set ~b)"));
    assert_int_equal(ask(GET, "", "a", KEY_READ), ACCESS_GIVEN);
    assert_int_equal(ask(GET, "", "b", KEY_READ), ACCESS_NO_KEY);
    assert_int_equal(ask(SET, "", "b", KEY_WRITE), ACCESS_GIVEN);
    assert_int_equal(ask(SET, "", "a", KEY_WRITE), ACCESS_NO_KEY);
    assert_int_equal(ask(SORT, "", "a", KEY_READ), ACCESS_NO_COMMAND);
}

static void channels_match_and_patterns_are_compared(void **state)
{
    (void)state;
    assert_true(change("&news.*"));
    assert_int_equal(subscribe("news.it", false), ACCESS_GIVEN);
    assert_int_equal(subscribe("new", false), ACCESS_NO_CHANNEL);
    assert_int_equal(subscribe("news.it*", true), ACCESS_NO_CHANNEL);
    assert_int_equal(subscribe("news.*", true), ACCESS_GIVEN);
}

static void passwords_are_hashes(void **state)
{
    const struct rights *r;

    (void)state;
    assert_true(change("on >pw"));
    r = users_find(users, slice_of("u"))->rights;
    assert_true(rights_open(r, slice_of("pw")));
    assert_false(rights_open(r, slice_of("pW")));
    assert_false(rights_open(r, slice_of("")));
    assert_true(change("off"));
    assert_false(rights_open(users_find(users, slice_of("u"))->rights, slice_of("pw")));
    assert_true(change("on <pw"));
    assert_false(rights_open(users_find(users, slice_of("u"))->rights, slice_of("pw")));
    assert_true(change(hash_of_pw));
    assert_true(rights_open(users_find(users, slice_of("u"))->rights, slice_of("pw")));
    assert_true(change("nopass"));
    assert_true(rights_open(users_find(users, slice_of("u"))->rights, slice_of("anything")));
}

static void mistakes_are_told_in_redis_words_and_change_nothing(void **state)
{
    (void)state;
    assert_true(change("+get ~a"));
    check_refused("+nosuch", "Unknown command or category name in ACL");
    check_refused("+@nosuch", "Unknown command or category name in ACL");
    check_refused("+config|nosuch", "Unknown command or category name in ACL");
    check_refused("-select|0", "Unknown command or category name in ACL");
    check_refused("+config|set|x", "Allowing first-arg of a subcommand is not supported");
    check_refused("%X~a", "Syntax error");
    check_refused("%~a", "Syntax error");
    check_refused("what", "Syntax error");
    check_refused("(+get ~x what)", "Syntax error");
    assert_false(change("#12"));
    assert_string_equal(err,
                        "Error in ACL SETUSER modifier '#': The password hash must be exactly 64 characters "
                        "and contain only lowercase hexadecimal characters");
    assert_false(change("(+get ~x"));
    assert_string_equal(err, "Unmatched parenthesis in acl selector starting at '(+get'.");
    assert_false(change("+set ~b allkeys ~c"));
    assert_string_equal(text(), "off ~a resetchannels -@all +get");
}

static void lines_are_read_all_or_none(void **state)
{
    char good[] = "user b on nopass +get ~x\n\n  user a off\n", twice[] = "user a on\nuser a on\nusr b\n",
         *errors, *written;
    struct user *kept;

    (void)state;
    assert_true(users_set_password(users, slice_of("pw")));
    assert_true(change("on +get"));
    assert_false(users_read(users, "f", twice, " ", &errors));
    assert_string_equal(errors,
                        "WARNING: Duplicate user 'a' found on line 2. f:3 should start with user keyword "
                        "followed by the username. WARNING: ACL errors detected, no change to the "
                        "previously active ACL rules was performed");
    free(errors);
    assert_non_null(kept = users_find(users, slice_of("u")));
    user_pin(kept);
    assert_true(users_read(users, "f", good, " ", &errors));
    free(errors);
    assert_true(kept->gone);
    assert_null(kept->rights);
    user_unpin(&kept);
    written = users_write(users, true);
    assert_string_equal(written,
                        "user a off resetchannels -@all\nuser b on nopass ~x resetchannels -@all +get\n"
                        "user default on #30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4 "
                        "~* &* +@all\n");
    free(written);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(somebody_new_may_do_nothing),
        TEST(text_is_as_redis_writes_it),
        TEST(commands_and_categories_follow_their_order),
        TEST(only_a_star_behind_plain_bytes_means_a_prefix),
        TEST(keys_are_read_and_written_by_their_patterns),
        TEST(one_selector_must_let_all_of_it_through),
        TEST(channels_match_and_patterns_are_compared),
        TEST(passwords_are_hashes),
        TEST(mistakes_are_told_in_redis_words_and_change_nothing),
        TEST(lines_are_read_all_or_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
