/* client.c - a simulated client: reads a key, and loads it from the origin if necessary. */
#include "bench/herd/party.h"
#include "server/base/check.h"

#include <sys/epoll.h>

static const int64_t AFTER_ERROR_NS = 10 * MS_NS;

static void rest(struct run *run, struct party *p, int64_t min_ns)
{
    int64_t pause = (int64_t)((double)run->o->think_ms * (0.5 + chance(&p->rng)) * (double)MS_NS);

    if (pause < min_ns)
        pause = min_ns;
    if (run->now_ns + pause >= run->end_ns || (run->o->reads > 0 && p->reads >= run->o->reads))
        party_retire(run, p);
    else
        party_wake_at(run, p, RESTING, run->now_ns + pause);
}

bool client_give_up(struct run *run, struct party *p, struct slice words, bool reconnects)
{
    run_note_error(run, words);
    p->reads++;
    if (reconnects && !party_connect(run, p))
        return false;
    rest(run, p, AFTER_ERROR_NS);
    return true;
}

/* Checks a received value and counts how long the client has waited. */
static void judge(struct run *run, struct party *p, uint64_t waited_ns)
{
    struct herd_finding *f = run->f;
    bool met = p->fetched || herd_was_filling(run->truth, p->key, p->started_ns);
    enum herd_verdict verdict = HERD_WRONG;
    uint64_t version;

    p->judged = true;
    f->reads++;
    f->met += met;
    histogram_add(f->all_waits, waited_ns);
    if (met)
        histogram_add(f->met_waits, waited_ns);
    if (p->fetched)
        return; /* the value comes from the origin, so it is correct */
    f->hits++;
    if (herd_value_read(p->read.value, run->o->value_size, party_key(run, p), &version))
        verdict = herd_judge(run->truth, p->key, p->floor, version);
    f->wrong += verdict == HERD_WRONG;
    f->avoided += met && (verdict == HERD_FRESH || p->read.marked);
    f->stale += verdict == HERD_STALE && !p->read.marked;
    f->marked_stale += verdict == HERD_STALE && p->read.marked;
}

/* The waiting time ends when the reply has arrived. The time in which this program handles other replies does
 * not count. */
static void judge_arrived(struct run *run, struct party *p)
{
    histogram_add(run->f->turns, (uint64_t)(run->now_ns - run->arrived_ns));
    judge(run, p, (uint64_t)(run->arrived_ns - p->started_ns));
}

static void begin_fetch(struct run *run, struct party *p)
{
    const struct herd_options *o = run->o;
    double jitter = o->fill_jitter * (2 * chance(&run->origin_rng) - 1);
    double takes = (double)o->fill_ms * (1 + jitter) * (double)MS_NS;
    bool dies = chance(&run->origin_rng) < o->kill || run->f->killed + run->dying < o->kill_first;

    p->fetched = true;
    p->fetch = herd_fetch_begin(run->truth, p->key, p->asked_ns);
    if (dies) {
        takes /= 2;
        run->dying++;
    }
    party_wake_at(run, p, dies ? DYING : FETCHING, run->now_ns + (int64_t)takes);
}

static bool finish_read(struct run *run, struct party *p)
{
    p->reads++;
    rest(run, p, 0);
    return true;
}

static bool send_request(struct run *run, struct party *p)
{
    enum net_status sent = herd_link_send(&p->link, &run->out);

    p->asked_ns = run->now_ns;
    party_wake_at(run, p, ASKING, run->now_ns + STALL_NS);
    if (sent == NET_LOST)
        return client_give_up(run, p, slice_of("the server closed the connection"), true);
    return sent == NET_OK || party_watch(run, p, EPOLL_CTL_MOD, true);
}

bool client_take_step(struct run *run, struct party *p, enum herd_step step)
{
    if (p->read.filled && !p->filled) {
        p->filled = true;
        herd_fill_taken(run->truth, &p->fetch, run->now_ns);
    }
    if (p->read.hit && !p->judged)
        judge_arrived(run, p);
    switch (step) {
    case HERD_SEND: run->f->requests++; return send_request(run, p);
    case HERD_FETCH: begin_fetch(run, p); return true;
    case HERD_PAUSE:
        party_wake_at(run, p, PAUSED, run->now_ns + (int64_t)run->o->poll_ms * MS_NS);
        return true;
    case HERD_DONE:
        run->f->late += p->read.late;
        if (p->read.refused || p->read.strange)
            return client_give_up(run, p, slice_of(p->read.complaint), false);
        return finish_read(run, p);
    }
    CHECK_UNREACHABLE();
}

bool client_begin_read(struct run *run, struct party *p)
{
    party_choose_key(run, p, pick_next(run->picks, &p->rng));
    p->started_ns = run->now_ns;
    p->floor = herd_floor(run->truth, p->key);
    p->fetched = p->judged = p->filled = false;
    run->out.len = 0;
    return client_take_step(run, p,
                            herd_read_start(&p->read, p->driver, party_key(run, p), rng_roll(&p->rng) >> 1,
                                            &run->o->plan, &run->out));
}

bool client_end_fetch(struct run *run, struct party *p)
{
    histogram_add(run->f->lags, (uint64_t)(run->now_ns - p->alarm.due.ms));
    herd_fetch_end(run->truth, &p->fetch);
    judge(run, p, (uint64_t)(run->now_ns - p->started_ns));
    run->out.len = 0;
    return client_take_step(
        run, p, herd_read_fetched(&p->read, party_value(run, p, p->fetch.version), &run->o->plan, &run->out));
}

bool client_die(struct run *run, struct party *p)
{
    herd_fetch_end(run->truth, &p->fetch);
    run->dying--;
    run->f->killed++;
    p->reads++;
    if (!party_connect(run, p))
        return false;
    rest(run, p, 0);
    return true;
}

bool client_ask_again(struct run *run, struct party *p)
{
    run->out.len = 0;
    return client_take_step(run, p, herd_read_again(&p->read, &run->o->plan, &run->out));
}
