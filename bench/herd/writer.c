/* writer.c - a simulated writer: changes keys at the origin at random moments. */
#include "bench/herd/party.h"
#include "server/base/check.h"

#include <math.h>
#include <sys/epoll.h>

void writer_schedule(struct run *run, struct party *p)
{
    double rate = run->o->update_rate / run->o->driver_count;

    p->next_ns += -log(1 - chance(&p->rng)) / rate * 1e9;
    if (p->next_ns >= (double)run->end_ns)
        party_retire(run, p);
    else
        party_wake_at(run, p, RESTING, (int64_t)p->next_ns > run->now_ns ? (int64_t)p->next_ns : run->now_ns);
}

static bool removes(const struct run *run)
{
    return run->o->plan.update != HERD_UPDATE_SET;
}

/* Each writer changes only its own keys. If two writers changed the same key, their requests could arrive in
 * the wrong order, and the key would be stale without a fault of the server. */
bool writer_begin(struct run *run, struct party *p)
{
    uint32_t writers = run->o->driver_count, keys = run->o->keys;
    uint32_t mine = keys / writers + (p->index < keys % writers ? 1 : 0);

    if (mine == 0) {
        party_retire(run, p);
        return true;
    }
    party_choose_key(run, p, (uint32_t)(rng_roll(&p->rng) % mine) * writers + p->index);
    p->version = herd_change(run->truth, p->key, removes(run));
    run->out.len = 0;
    herd_write_update(p->driver, party_key(run, p), party_value(run, p, p->version), &run->o->plan,
                      &run->out);
    p->asked_ns = run->now_ns;
    party_wake_at(run, p, ASKING, run->now_ns + STALL_NS);
    switch (herd_link_send(&p->link, &run->out)) {
    case NET_OK: return true;
    case NET_WAITS: return party_watch(run, p, EPOLL_CTL_MOD, true);
    case NET_LOST: return run_fail(run, "the server closed the writer's connection");
    }
    CHECK_UNREACHABLE();
}

bool writer_end(struct run *run, struct party *p, const struct herd_reply *reply)
{
    if (reply->kind == HERD_REFUSED)
        run_note_error(run, reply->text);
    else
        herd_change_acknowledged(run->truth, p->key, p->version, removes(run), run->now_ns);
    writer_schedule(run, p);
    return true;
}
