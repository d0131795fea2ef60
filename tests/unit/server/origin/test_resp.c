/* test_resp.c - connections to redis origins, and looking up their names (lookup.h). */
#include "tests/unit/server/origin/servers.h"

/* Waits for a request with these words, which are separated by spaces. */
static void hears(int fd, const char *words)
{
    char wanted[1024] = "", copy[512], *rest = copy;
    int n = 1;

    for (const char *c = words; *c != '\0'; c++)
        n += *c == ' ';
    snprintf(copy, sizeof copy, "%s", words);
    snprintf(wanted, sizeof wanted, "*%d\r\n", n);
    for (char *word; (word = strsep(&rest, " ")) != NULL;)
        snprintf(wanted + strlen(wanted), sizeof wanted - strlen(wanted), "$%zu\r\n%s\r\n", strlen(word),
                 word);
    hears_text(fd, wanted);
}

static void all_addresses_are_tried_in_their_order(void **state)
{
    int second = listen_at("127.0.0.2"), first = bind_at("127.0.0.1"), third = bind_at("127.0.0.3"), fd;
    struct wanted w;

    (void)state;
    addresses[1] = "127.0.0.2";
    addresses[2] = "127.0.0.3";
    use("* redis://name:%d", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    fd = accept_from(second);
    hears(fd, "GET a");
    says(fd, "$3\r\none\r\n");
    ends(&w, ANSWER_VALUE, "one");
    assert_int_equal(asked, 1);
    close(fd);
    close(second);
    second = bind_at("127.0.0.2");
    do {
        want(&w, CALL_GET, "a"); /* the first request may still go to the old connection */
        UNTIL(w.ended > 0);
        assert_int_equal(w.kind, ANSWER_FAILED);
    } while (strcmp(w.said, "the connection was closed") == 0);
    assert_string_equal(w.said, "cannot connect: Connection refused");
    close(first);
    close(second);
    close(third);
}

/* The first address accepts the connection, but sends nothing. So the next address gets its share of the
 * time. */
static void an_address_that_is_silent_does_not_take_all_the_time(void **state)
{
    int first = listen_at("127.0.0.1"), second = listen_at("127.0.0.2"), fd;
    struct wanted w;

    (void)state;
    addresses[1] = "127.0.0.2";
    use("* redis://:secret@name:%d", 400);
    want(&w, CALL_GET, "a");
    fd = accept_from(first);
    hears(fd, "AUTH secret");
    is_closed(fd);
    close(fd);
    fd = accept_from(second);
    hears(fd, "AUTH secret");
    says(fd, "+OK\r\n");
    hears(fd, "GET a");
    says(fd, "$-1\r\n");
    ends(&w, ANSWER_ABSENT, "");
    close(fd);
    close(first);
    close(second);
}

/* An earlier request would be refused, or would use another database. */
static void nothing_is_asked_before_password_and_database_are_accepted(void **state)
{
    int listener = listen_at("127.0.0.1"), fd;
    struct wanted w, v;

    (void)state;
    use("* redis://:secret@name:%d/7", MAX_WAIT_MS);
    want(&w, CALL_SET, "a");
    fd = accept_from(listener);
    hears(fd, "AUTH secret");
    says(fd, "-WRONGPASS invalid username-password pair\r\n");
    ends(&w, ANSWER_FAILED, "cannot connect: it answered: WRONGPASS invalid username-password pair");
    close(fd);

    want(&w, CALL_SET, "a");
    want(&v, CALL_GET, "b");
    fd = accept_from(listener);
    hears(fd, "AUTH secret");
    says(fd, "+OK\r\n");
    hears(fd, "SELECT 7");
    says(fd, "+OK\r\n");
    hears(fd, "SET a v");
    hears(fd, "GET b");
    says(fd, "+OK\r\n$1\r\nx\r\n");
    ends(&w, ANSWER_DONE, "");
    ends(&v, ANSWER_VALUE, "x");
    close(fd);
    close(listener);
}

/* Some servers do not know users, and some URLs contain a name that is not a user. */
static void a_password_that_no_user_has_is_tried_alone(void **state)
{
    int listener = listen_at("127.0.0.1"), fd;
    struct wanted w;

    (void)state;
    use("* redis://bob:secret@name:%d", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    fd = accept_from(listener);
    hears(fd, "AUTH bob secret");
    says(fd, "-ERR wrong number of arguments for 'auth' command\r\n");
    hears(fd, "AUTH secret");
    says(fd, "+OK\r\n");
    hears(fd, "GET a");
    says(fd, "$-1\r\n");
    ends(&w, ANSWER_ABSENT, "");
    close(fd);
    close(listener);
}

/* After a failover, the name leads to another server. Without a new look-up, the node would write to a
 * replica for ever. */
static void after_readonly_the_name_is_looked_up_again(void **state)
{
    int old = listen_at("127.0.0.1"), promoted = listen_at("127.0.0.2"), fd, to;
    struct wanted w, read;
    int64_t connected;

    (void)state;
    use("* redis://name:%d", MAX_WAIT_MS);
    want(&w, CALL_SET, "a");
    fd = accept_from(old);
    hears(fd, "SET a v");
    says(fd, "+OK\r\n");
    ends(&w, ANSWER_DONE, "");
    connected = clock_steady().ms;
    UNTIL(clock_steady().ms - connected >= 100); /* the node does not connect more often than this */
    addresses[0] = "127.0.0.2";
    want(&w, CALL_SET, "a");
    want(&read, CALL_GET, "b");
    hears(fd, "SET a v");
    hears(fd, "GET b");
    says(fd, "-READONLY You can't write against a read only replica.\r\n");
    ends(&w, ANSWER_NOT_NOW, "it answered: READONLY You can't write against a read only replica.");
    want(&w, CALL_SET, "a"); /* for the next connection, because this one still waits for a reply */
    turn();
    says(fd, "$1\r\nx\r\n");
    ends(&read, ANSWER_VALUE, "x");
    to = accept_from(promoted);
    hears(to, "SET a v");
    says(to, "+OK\r\n");
    ends(&w, ANSWER_DONE, "");
    is_closed(fd);
    close(fd);
    close(to);
    close(old);
    close(promoted);
}

static void what_was_not_asked_ends_the_connection_and_not_the_node(void **state)
{
    static const char *const surprises[] = {"+PONG\r\n", "-ERR max number of clients reached\r\n",
                                            "*1\r\n$1\r\nx\r\n", "$-1\r\n", "garbage\r\n"};
    int listener = listen_at("127.0.0.1");
    struct wanted w;

    (void)state;
    use("* redis://name:%d", MAX_WAIT_MS);
    for (size_t i = 0; i < sizeof surprises / sizeof *surprises; i++) {
        int fd;

        want(&w, CALL_GET, "a");
        fd = accept_from(listener);
        hears(fd, "GET a");
        says(fd, "$1\r\nx\r\n");
        says(fd, surprises[i]);
        ends(&w, ANSWER_VALUE, "x");
        is_closed(fd);
        close(fd);
    }
    close(listener);
}

static void a_request_that_is_cancelled_leaves_its_place_behind(void **state)
{
    int listener = listen_at("127.0.0.1"), fd;
    struct wanted one, two, waiting;

    (void)state;
    use("* redis://name:%d", MAX_WAIT_MS);
    want(&waiting, CALL_GET, "early");
    backend_cancel(backend, &waiting.call);
    want(&one, CALL_GET, "a");
    want(&two, CALL_GET, "b");
    fd = accept_from(listener);
    hears(fd, "GET a");
    backend_cancel(backend, &one.call);
    hears(fd, "GET b");
    says(fd, "$1\r\na\r\n$1\r\nb\r\n");
    ends(&two, ANSWER_VALUE, "b");
    assert_int_equal(one.ended + waiting.ended, 0);
    close(fd);
    close(listener);
}

/* Other origins do not have to wait, nor does CONFIG SET, which removes this one. */
static void nobody_waits_for_a_silent_name_server(void **state)
{
    int listener = listen_at("127.0.0.1"), fd;
    struct backend *silent;
    struct origin_rules *of_silent;
    struct wanted w, v;
    int64_t began = clock_steady().ms;

    (void)state;
    use("* redis://silent:%d", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    silent = backend, of_silent = rules;
    use("* redis://name:%d", MAX_WAIT_MS);
    want(&v, CALL_GET, "a");
    fd = accept_from(listener);
    hears(fd, "GET a");
    says(fd, "$1\r\nx\r\n");
    ends(&v, ANSWER_VALUE, "x");
    backend_cancel(silent, &w.call);
    backend_free(&silent);
    origin_rules_free(&of_silent);
    assert_true(clock_steady().ms - began < MAX_WAIT_MS);
    sem_post(&silence); /* the name server answers only now */
    sem_wait(&silenced);
    close(fd);
    close(listener);
}

static void names_are_looked_up_by_a_bounded_crowd(void **state)
{
    struct lookup *all[LOOKUPS_MAX + 1] = {0};
    const char *why = NULL;
    int i = 0;

    (void)state;
    while (i <= LOOKUPS_MAX && (all[i] = lookup_new("silent", 1, loop, NULL, NULL, &why)) != NULL)
        i++;
    assert_in_range(i, LOOKUPS_MAX - 1, LOOKUPS_MAX); /* the look-up of the last test may still be running */
    assert_string_equal(why, "too many names are being looked up");
    for (int j = 0; j < i; j++)
        lookup_free(&all[j]);
    for (int j = 0; j < i; j++)
        sem_post(&silence);
    for (int j = 0; j < i; j++)
        sem_wait(&silenced);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)
    const struct CMUnitTest tests[] = {
        TEST(all_addresses_are_tried_in_their_order),
        TEST(an_address_that_is_silent_does_not_take_all_the_time),
        TEST(nothing_is_asked_before_password_and_database_are_accepted),
        TEST(a_password_that_no_user_has_is_tried_alone),
        TEST(after_readonly_the_name_is_looked_up_again),
        TEST(what_was_not_asked_ends_the_connection_and_not_the_node),
        TEST(a_request_that_is_cancelled_leaves_its_place_behind),
        TEST(nobody_waits_for_a_silent_name_server),
        TEST(names_are_looked_up_by_a_bounded_crowd),
    };

    sem_init(&silence, 0, 0);
    sem_init(&silenced, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
