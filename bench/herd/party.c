/* party.c - functions for clients and writers: keys, alarms and connections. */
#include "bench/herd/party.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>

#include "server/base/check.h"

enum { ANSWER_SLACK_BYTES = 8192 };

bool run_fail(struct run *run, const char *why)
{
    snprintf(run->why, run->why_size, "%s", why);
    return false;
}

struct slice party_key(const struct run *run, const struct party *p)
{
    return (struct slice){p->key_text, run->o->key_size};
}

void party_choose_key(struct run *run, struct party *p, uint32_t key)
{
    p->key = key;
    load_data_put_key(run->names, key, p->key_text);
}

struct slice party_value(struct run *run, const struct party *p, uint64_t version)
{
    herd_value_write(run->value, run->o->value_size, party_key(run, p), version);
    return (struct slice){run->value, run->o->value_size};
}

void party_wake_at(struct run *run, struct party *p, enum doing doing, int64_t due_ns)
{
    bool had_memory = timers_set(&run->alarms, &p->alarm, (instant){due_ns});

    CHECK(had_memory);
    p->doing = doing;
}

/* The connection stays open until the end. If a thousand clients closed theirs while others still wait, the
 * server would handle this first, and the measured times would include it. */
void party_retire(struct run *run, struct party *p)
{
    timers_cancel(&run->alarms, &p->alarm);
    p->doing = RETIRED;
    run->active--;
}

void run_note_error(struct run *run, struct slice words)
{
    char *to = run->f->complaint;
    size_t len = words.len < sizeof run->f->complaint - 1 ? words.len : sizeof run->f->complaint - 1;

    run->f->errors++;
    if (to[0] != '\0')
        return;
    for (size_t i = 0; i < len; i++)
        to[i] = words.data[i] >= ' ' && words.data[i] < 127 ? (char)words.data[i] : '?';
    to[len] = '\0';
}

static struct herd_door door_of(const struct herd_options *o, enum herd_driver driver)
{
    enum herd_dialect dialect = herd_driver_dialect(driver);

    return (struct herd_door){.server = {.host = o->host,
                                         .port = dialect == HERD_RESP ? o->port : o->memcache_port,
                                         .user = o->user,
                                         .password = o->password,
                                         .memcache = dialect != HERD_RESP},
                              .dialect = dialect,
                              .resp3 = o->resp3,
                              .answer_size = o->value_size + ANSWER_SLACK_BYTES};
}

bool party_watch(struct run *run, struct party *p, int operation, bool writable)
{
    struct epoll_event event = {.events = writable ? EPOLLIN | EPOLLOUT : EPOLLIN, .data.ptr = p};

    return epoll_ctl(run->epoll_fd, operation, p->link.fd, &event) == 0 || run_fail(run, strerror(errno));
}

bool party_connect(struct run *run, struct party *p)
{
    struct herd_door door = door_of(run->o, p->driver);

    return herd_link_open(&p->link, &door, run->why, run->why_size) &&
           party_watch(run, p, EPOLL_CTL_ADD, false);
}
