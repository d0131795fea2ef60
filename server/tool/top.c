#include "server/tool/top.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/survey/node_texts.h"

enum { TOP_HEADER_EVERY = 20, ID_LEN = 40, SHORT_MAX = 24 };

/* ---- the terminal ---- */

static struct termios terminal_before;
static int keyboard = -1; /* -1: no keys are read */

static void restore_terminal(void)
{
    tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
}

static void end_by_signal(int number)
{
    restore_terminal();
    signal(number, SIG_DFL);
    raise(number);
}

/* Makes keys arrive without Enter. A job in the background leaves the terminal alone, because it would be
 * stopped. */
static void listen_to_keys(void)
{
    static const int endings[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    struct termios single_keys;

    if ((foreground > 0 && foreground != getpgrp()) || tcgetattr(STDIN_FILENO, &terminal_before) != 0)
        return;
    atexit(restore_terminal);
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++)
        if (signal(endings[i], end_by_signal) == SIG_IGN)
            signal(endings[i], SIG_IGN);
    single_keys = terminal_before;
    single_keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    single_keys.c_cc[VMIN] = 1;
    single_keys.c_cc[VTIME] = 0;
    if (tcsetattr(STDIN_FILENO, TCSANOW, &single_keys) == 0)
        keyboard = STDIN_FILENO;
}

/* Returns false if the user types q. Other keys do not shorten the second, because all rates depend on it. */
static bool wait_a_second(void)
{
    instant end = after(clock_steady(), (span){1000});

    for (span left; (left = since(end, clock_steady())).ms > 0;) {
        struct pollfd input = {.fd = keyboard, .events = POLLIN};
        char typed;

        if (poll(&input, 1, (int)left.ms) <= 0)
            continue;
        if (read(keyboard, &typed, 1) != 1)
            keyboard = -1;
        else if (typed == 'q' || typed == 'Q')
            return false;
    }
    return true;
}

/* Prints as much of a line as fits into the terminal. */
static void print_row(const char *row)
{
    struct winsize size = {0};

    ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    printf("%.*s\n", size.ws_col > 0 ? size.ws_col : (int)strlen(row), row);
}

/* ---- a new line each second, for pipes and files ---- */

struct moment {
    double hits, misses, evicted, cpu;
};

static struct moment moment_of(const redisReply *info)
{
    return (struct moment){figure(info, "keyspace_hits"), figure(info, "keyspace_misses"),
                           figure(info, "evicted_keys"),
                           figure(info, "used_cpu_sys") + figure(info, "used_cpu_user")};
}

static void top_line(const redisReply *info, struct moment *last, unsigned row)
{
    struct moment now = moment_of(info);
    double asked = now.hits - last->hits + now.misses - last->misses;
    char used[VALUE_MAX];

    human(figure(info, "used_memory"), used);
    if (row % TOP_HEADER_EVERY == 0)
        printf("%12s %8s %8s %12s %12s %10s %7s\n", "requests/s", "hits", "clients", "keys", "memory",
               "evicted/s", "cpu");
    printf("%12.0f %7.2f%% %8.0f %12.0f %12s %10.0f %6.0f%%\n", figure(info, "instantaneous_ops_per_sec"),
           percent(now.hits - last->hits, asked), figure(info, "connected_clients"), keys_held(info, "keys="),
           used, now.evicted - last->evicted, 100 * (now.cpu - last->cpu));
    fflush(stdout);
    *last = now;
}

static int print_lines(struct node *node)
{
    struct moment last = {0};

    for (unsigned row = 0; !ferror(stdout); row++) {
        redisReply *info = ask_info(node);

        if (row == 0)
            last = moment_of(info);
        else
            top_line(info, &last, row - 1);
        freeReplyObject(info);
        if (!wait_a_second())
            return 0;
    }
    return 1;
}

/* ---- all nodes, refreshed in place ---- */

/* Returns the text of the same node in an earlier reply, or NULL. */
static const char *find_before(const redisReply *before, const char *text)
{
    for (size_t i = 0; before != NULL && i < before->elements; i++)
        if (strncmp(before->element[i]->str, text, strlen("node=") + ID_LEN) == 0)
            return before->element[i]->str;
    return NULL;
}

static double grown(const char *text, const char *before, const char *name)
{
    double by = before != NULL ? node_text_number(text, name) - node_text_number(before, name) : 0;

    return by > 0 ? by : 0; /* a node that has restarted counts from 0 */
}

/* Writes at most four characters, such as 950, 1.2k or 96M. `step` is 1000, or 1024 for bytes. */
static const char *shorten(double value, double step, char text[SHORT_MAX])
{
    static const char *const units[] = {"", "k", "M", "G", "T"};
    size_t i = 0;

    for (; value >= 999.5 && i + 1 < sizeof units / sizeof *units; i++)
        value /= step;
    snprintf(text, SHORT_MAX, i > 0 && value < 9.95 ? "%.1f%s" : "%.0f%s", value, units[i]);
    return text;
}

#define SHORT(value, step) shorten((value), (step), (char[SHORT_MAX]){0})

/* With the longest IPv4 address, a row has 79 characters. */
#define ROW_NODE  "%-*s %-8s"
#define ROW_STATS " %5s %5s %7s %4s %4s %4s %7s %5s"

static void address_of(const struct node *asked, const char *text, char address[VALUE_MAX])
{
    node_text_word(text, "address", address);
    if (address[0] == ':') /* a single node does not know its address */
        snprintf(address, VALUE_MAX, "%.*s:%d", VALUE_MAX - 20, asked->host, asked->port);
}

static void node_line(const struct node *asked, const char *text, const char *before, int width)
{
    char address[VALUE_MAX], state[VALUE_MAX], ratio[SHORT_MAX], cpu[SHORT_MAX];
    char row[2 * LOG_TEXT_MAX + 10 * SHORT_MAX];
    double hits = grown(text, before, "hits"), share = percent(hits, hits + grown(text, before, "misses"));
    double memory = node_text_number(text, "counted");
    int len;

    address_of(asked, text, address);
    node_text_word(text, "state", state);
    snprintf(ratio, sizeof ratio, share < 99.95 ? "%.1f%%" : "%.0f%%", share);
    snprintf(cpu, sizeof cpu, "%.0f%%", grown(text, before, "processor_ms") / 10);
    len = snprintf(row, sizeof row, ROW_NODE, width, LOG_STRING(address), LOG_STRING(state));
    if (strstr(text, " keys=") != NULL)
        snprintf(row + len, sizeof row - (size_t)len, ROW_STATS,
                 SHORT(grown(text, before, "requests") + grown(text, before, "served"), 1000), ratio,
                 SHORT(node_text_number(text, "clients"), 1000), SHORT(node_text_number(text, "keys"), 1000),
                 SHORT(memory, 1024), SHORT(node_text_number(text, "maxmemory"), 1024),
                 SHORT(grown(text, before, "evicted"), 1000), cpu);
    print_row(row);
}

static void print_table(const struct node *node, const redisReply *nodes, const redisReply *before)
{
    char address[VALUE_MAX], head[2 * VALUE_MAX];
    int width = (int)strlen("node");

    for (size_t i = 0; i < nodes->elements; i++) {
        address_of(node, nodes->element[i]->str, address);
        if ((int)strlen(address) > width)
            width = (int)strlen(address);
    }
    snprintf(head, sizeof head, ROW_NODE ROW_STATS, width, "node", "state", "req/s", "hits", "clients",
             "keys", "mem", "of", "evict/s", "cpu");
    printf("\033[H\033[J");
    print_row(head);
    for (size_t i = 0; i < nodes->elements; i++)
        node_line(node, nodes->element[i]->str, find_before(before, nodes->element[i]->str), width);
    printf("\n");
    for (size_t i = 0; i < nodes->elements; i++)
        node_texts_print_advice(nodes, i, "");
    fflush(stdout);
}

int do_top(struct node *node, const struct args *args)
{
    redisReply *before = NULL, *nodes;

    (void)args;
    if (!isatty(STDOUT_FILENO))
        return print_lines(node);
    listen_to_keys();
    for (; !ferror(stdout); before = nodes) {
        nodes = ask_openly(node, 1, (const char *[]){"NODES"});
        if (nodes->type != REDIS_REPLY_ARRAY) { /* for example, the user has no right to it */
            freeReplyObject(nodes);
            break;
        }
        print_table(node, nodes, before);
        freeReplyObject(before);
        if (!wait_a_second()) {
            freeReplyObject(nodes);
            return 0;
        }
    }
    freeReplyObject(before);
    return print_lines(node);
}
