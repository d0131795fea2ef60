/* test_http.c - the names of HTTP origins. The node looks them up, and tells libcurl the addresses. */
#include "config.h"
#ifdef CORRAL_CURL
#include "tests/unit/server/origin/servers.h"

/* Answers one request for `path` on a new connection. */
static void answers(int listener, const char *path)
{
    int fd = accept_from(listener);
    char line[64];

    snprintf(line, sizeof line, "GET /%s HTTP/1.1\r\n", path);
    hears_text(fd, line);
    says(fd, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\n");
    says(fd, path);
    is_closed(fd);
    close(fd);
}

static void all_addresses_of_a_name_are_tried_and_it_is_looked_up_once(void **state)
{
    int second = listen_at("127.0.0.2"), first = bind_at("127.0.0.1");
    struct wanted gone, w;

    (void)state;
    addresses[1] = "127.0.0.2";
    use("* http://bob:secret@name:%d/{key}", MAX_WAIT_MS);
    want(&gone, CALL_GET, "a");
    want(&w, CALL_GET, "b");
    backend_cancel(backend, &gone.call);
    answers(second, "b");
    ends(&w, ANSWER_VALUE, "b");
    want(&w, CALL_GET, "c");
    answers(second, "c");
    ends(&w, ANSWER_VALUE, "c");
    assert_int_equal(gone.ended, 0);
    assert_int_equal(asked, 1);
    close(first);
    close(second);
}

static void a_name_that_has_moved_is_followed(void **state)
{
    int old = listen_at("127.0.0.1"), new = listen_at("127.0.0.2"), fd = -1;
    struct wanted w;

    (void)state;
    use("* http://name:%d/{key}", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    answers(old, "a");
    ends(&w, ANSWER_VALUE, "a");
    close(old);
    old = bind_at("127.0.0.1");
    addresses[0] = "127.0.0.2";
    for (int64_t began = clock_steady().ms; fd < 0; fd = accept4(new, NULL, NULL, SOCK_NONBLOCK)) {
        assert_true(clock_steady().ms - began < MAX_WAIT_MS);
        if (w.ended > 0)
            want(&w, CALL_GET, "b");
        turn();
    }
    hears_text(fd, "GET /b HTTP/1.1\r\n");
    says(fd, "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n");
    ends(&w, ANSWER_ABSENT, "");
    close(fd);
    close(old);
    close(new);
}

static void a_name_that_nobody_knows_is_an_error(void **state)
{
    struct wanted w;

    (void)state;
    use("* http://nowhere/{key}", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    ends(&w, ANSWER_FAILED, "cannot find nowhere: Name or service not known");
}

/* Other origins do not have to wait, nor does CONFIG SET, which removes this one. */
static void nobody_waits_for_a_silent_name_server(void **state)
{
    struct wanted w;
    int64_t first_ms = clock_steady().ms;

    (void)state;
    use("* http://silent/{key}", MAX_WAIT_MS);
    want(&w, CALL_GET, "a");
    UNTIL(asked > 0);
    backend_cancel(backend, &w.call);
    want(&w, CALL_GET, "b");
    turn();
    backend_cancel(backend, &w.call);
    backend_free(&backend);
    assert_true(clock_steady().ms - first_ms < MAX_WAIT_MS);
    assert_int_equal(w.ended, 0);
    sem_post(&silence); /* the name server answers only now */
    sem_wait(&silenced);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)
    const struct CMUnitTest tests[] = {
        TEST(all_addresses_of_a_name_are_tried_and_it_is_looked_up_once),
        TEST(a_name_that_has_moved_is_followed),
        TEST(a_name_that_nobody_knows_is_an_error),
        TEST(nobody_waits_for_a_silent_name_server),
    };

    if (backend_http_missing() != NULL)
        return 0;
    sem_init(&silence, 0, 0);
    sem_init(&silenced, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#else
int main(void)
{
    return 0;
}
#endif
