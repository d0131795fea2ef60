/* clients.c - runs many clients of a cluster in one thread, and checks their replies at once.
 *
 *     clients NODES SEED BEGAN FOLDER ORDINARY EAGER AUTHORS BUSY READERS REPEATERS
 *
 * The arguments are the number of nodes, and the number of clients of each kind. BEGAN is the time in seconds
 * from which all times are counted. `chaos` starts this program, which ends when its standard input ends.
 * The byte 1 there begins a quiet time (client.h), and 0 ends it.
 * Ends with 1 if a reply was wrong, or if there were no replies. */
#include "tests/chaos/client.h"
#include "tests/chaos/report.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
    EVENTS = 256,
    COMPARE_MS = 5,
    COMPARE_MIN = 200, /* the least number of values of a key */
    PROGRESS_S = 60,
    KINDS = 6,
};

static struct client **clients;
static unsigned count;
static struct scene scene;

static void add_clients(const struct behaviour *behaviour, unsigned more, uint64_t seed)
{
    clients = reallocarray(clients, count + more + 1, sizeof *clients);
    if (clients == NULL) {
        perror("chaos: clients");
        exit(2);
    }
    for (; more > 0; more--, count++)
        clients[count] = client_new(&scene, behaviour, seed, count);
}

static void wake_clients(void)
{
    int64_t now = moment();

    if (now < scene.next_wake)
        return;
    scene.next_wake = INT64_MAX;
    for (unsigned i = 0; i < count; i++) {
        if (client_wakes(clients[i]) <= now)
            client_wake(clients[i]);
        if (client_wakes(clients[i]) < scene.next_wake)
            scene.next_wake = client_wakes(clients[i]);
    }
}

static bool somebody_waits(void)
{
    for (unsigned i = 0; i < count; i++) {
        if (client_waits(clients[i]))
            return true;
    }
    return false;
}

static void compare(void)
{
    int64_t oldest = moment();

    for (unsigned i = 0; i < count; i++) {
        if (client_oldest(clients[i]) < oldest)
            oldest = client_oldest(clients[i]);
    }
    judge_compare(scene.judge, oldest, COMPARE_MIN);
}

static uint64_t requests(const struct behaviour *behaviour)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < count; i++)
        sum +=
            behaviour == NULL || client_behaviour(clients[i]) == behaviour ? client_requests(clients[i]) : 0;
    return sum;
}

static void read_input(void)
{
    char byte;

    if (read(STDIN_FILENO, &byte, 1) == 1) {
        scene.is_quiet = byte == '1';
        return;
    }
    scene.is_ending = true;
    epoll_ctl(scene.poll, EPOLL_CTL_DEL, STDIN_FILENO, NULL);
}

static void play(void)
{
    int64_t compared = 0, told = moment();

    while (!scene.is_ending || somebody_waits()) {
        struct epoll_event events[EVENTS];
        int64_t now = moment(), wait = (scene.next_wake - now) / 1000000 + 1;
        int n = epoll_wait(scene.poll, events, EVENTS, wait < 0 ? 0 : wait > 1000 ? 1000 : (int)wait);

        if (n < 0 && errno != EINTR) {
            perror("chaos: epoll_wait");
            exit(2);
        }
        for (int i = 0; i < n; i++) {
            if (events[i].data.ptr != NULL)
                client_ready(events[i].data.ptr, events[i].events);
            else
                read_input();
        }
        wake_clients();
        now = moment();
        if (now - compared > COMPARE_MS * INT64_C(1000000)) {
            compare();
            compared = now;
        }
        if (now - told > PROGRESS_S * INT64_C(1000000000)) {
            printf("%" PRIu64 " requests so far; %zu values in mind\n", requests(NULL),
                   judge_remembers(scene.judge));
            fflush(stdout);
            told = now;
        }
    }
}

int main(int argc, char **argv)
{
    static const struct behaviour *const kinds[KINDS] = {&ordinary, &eager,  &author,
                                                         &busy,     &reader, &repeater};
    struct epoll_event end = {.events = EPOLLIN};
    uint64_t seed, all;
    bool is_right;

    if (argc != 5 + KINDS) {
        fprintf(stderr,
                "usage: clients NODES SEED BEGAN FOLDER ORDINARY EAGER AUTHORS BUSY READERS REPEATERS\n");
        return 2;
    }
    seed = strtoull(argv[2], NULL, 10);
    report_begin((int64_t)(strtod(argv[3], NULL) * 1e9), argv[4]);
    scene = (struct scene){.poll = epoll_create1(EPOLL_CLOEXEC),
                           .nodes = (unsigned)strtoul(argv[1], NULL, 10),
                           .resp_port = 6379,
                           .memcached_port = 11211,
                           .judge = judge_new(KEY_COUNT, report_violation, NULL),
                           .note = report_note,
                           .complain = report_complaint};
    if (scene.poll < 0 || epoll_ctl(scene.poll, EPOLL_CTL_ADD, STDIN_FILENO, &end) != 0) {
        perror("chaos: clients: stdin must be a pipe");
        return 2;
    }
    for (int i = 0; i < KINDS; i++)
        add_clients(kinds[i], (unsigned)strtoul(argv[5 + i], NULL, 10), seed);
    play();
    all = requests(NULL);
    for (int i = 0; i < KINDS; i++)
        printf("%10" PRIu64 " requests by %s clients\n", requests(kinds[i]), kinds[i]->name);
    for (unsigned i = 0; i < count; i++)
        client_free(&clients[i]);
    free(clients);
    judge_compare(scene.judge, moment(), 0);
    is_right = report_end(all);
    judge_free(&scene.judge);
    return is_right ? 0 : 1;
}
