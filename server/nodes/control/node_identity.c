/* node_identity.c - the id of this node, its number of starts, and the addresses that the state file keeps.
 */
#include <errno.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "server/nodes/control/control_inside.h"
#include "server/store/eviction/moved.h"

enum {
    STATE_GAP_MS = 2000, /* minimum time between two writes of the state file */
    /* An unchanged file is written again after this time. So a voter notices a failing disk early, while the
     * others can still replace it. */
    STATE_AGAIN_MS = 60 * 1000,
    SECONDS_OF_STARTS = 60,
    SECONDS_AHEAD = 100 * 1000
};

static void new_self(struct control *c)
{
    randombytes_buf(c->self.bytes, sizeof c->self.bytes);
}

/* Returns the new number of starts. It is usually the current Unix time in seconds. So it increases even
 * if the last number could not be written. If the time is not higher than the last number, there are two
 * possible reasons. The node may have been started several times in a short time: then the number
 * increases by 1. Or the clock was set back: then it increases by about a day, because the numbers of
 * frames begin with it, see self_frames_begin_at(). */
static uint64_t next_boots(uint64_t last, uint64_t seconds)
{
    if (seconds > last)
        return seconds;
    return last - seconds < SECONDS_OF_STARTS ? last + 1 : last + SECONDS_AHEAD;
}

/* Other nodes refuse frames with lower numbers than those of the previous process. That process also began
 * at its number of starts in microseconds, and has sent less than one packet in each microsecond since. */
uint64_t self_frames_begin_at(const struct control *c)
{
    uint64_t now = (uint64_t)clock_now_us(), boots = c->state.boots * 1000000;

    return now > boots ? now : boots;
}

/* A redis.conf names nodes.conf or nodes-6379.conf, and Redis does not start if that file has another format.
 * Returns false if an earlier version has already written it, because the node needs its id and its votes. */
static bool belongs_to_redis(const char *path)
{
    const char *slash = strrchr(path, '/');
    char line[NODE_ID_TEXT + 1] = "", votes[PATH_MAX];
    FILE *file;

    snprintf(votes, sizeof votes, "%s.votes", path);
    if (fnmatch("nodes*.conf", slash != NULL ? slash + 1 : path, 0) != 0 || access(votes, F_OK) == 0)
        return false;
    if ((file = fopen(path, "re")) == NULL)
        return errno == ENOENT;
    if (fgets(line, sizeof line, file) == NULL)
        line[0] = '\0';
    fclose(file);
    return line[strspn(line, "0123456789abcdef")] == '\0'; /* each line of Redis begins with an id */
}

/* systemd names the folder in which a service may keep its files. */
static void find_path(struct control *c)
{
    const char *chosen = c->server->options.cluster_config_file, *folder = getenv("STATE_DIRECTORY");
    int len = folder != NULL ? (int)strcspn(folder, ":") : 0;

    if (chosen[0] != '\0')
        snprintf(c->state_path, sizeof c->state_path, "%s%s", chosen,
                 belongs_to_redis(chosen) ? ".corral" : "");
    else if (len > 0)
        snprintf(c->state_path, sizeof c->state_path, "%.*s/cluster-%d.state", len, folder,
                 c->place.told.port);
    else if (c->server->options.consistency == CONSISTENCY_STRICT)
        log_event(
            LOG_LEVEL_NOTICE, "cluster_file_missing",
            "reason=\"cluster-config-file is not set\": this node cannot take over the vote of another one");
}

void identity_remember(struct control *c)
{
    const char *path = c->state_path;
    uint64_t seconds = (uint64_t)time(NULL);
    char err[160];

    new_self(c);
    find_path(c);
    if (path[0] != '\0') {
        switch (state_read(path, &c->state, err, sizeof err)) {
        case STATE_READ: c->self = c->state.id; break;
        case STATE_NONE: break;
        case STATE_WRONG:
            log_event(LOG_LEVEL_WARNING, "cluster_file_refused",
                      "path=%s reason=\"%s\": this node has a new id now, and does not change the file. "
                      "Repair or remove the file",
                      path, err);
            c->state = (struct state){.boots = 0};
            path = "";
            break;
        }
    }
    c->state_dirty = path[0] != '\0';
    c->state.id = c->self;
    c->state.boots = next_boots(c->state.boots, seconds);
}

static void add_peers(struct control *c, struct state *to, bool dead)
{
    const struct record *r;
    uint32_t cursor = 0;

    while (to->peer_count < STATE_PEERS_MAX &&
           (r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (!node_id_equals(&r->id, &c->self) && r->state != MEMBER_LEFT && (r->state == MEMBER_DEAD) == dead)
            to->peers[to->peer_count++] = r->address;
    }
}

/* Returns true if there is a member at this address. Such an address is in the list because of the member,
 * or was left out for a good reason. */
static bool address_known(struct control *c, const struct address *address)
{
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (address_equals(&r->address, address))
            return true;
    }
    return false;
}

/* Lists the addresses for the next start: first those of living members, then those of failed ones,
 * because all may have failed at once, and then those at which no node was found yet. */
static void gather_peers(struct control *c)
{
    struct state before = c->state, *s = &c->state;

    s->peer_count = 0;
    add_peers(c, s, false);
    add_peers(c, s, true);
    for (size_t i = 0; i < before.peer_count && s->peer_count < STATE_PEERS_MAX; i++) {
        if (!address_known(c, &before.peers[i]))
            s->peers[s->peer_count++] = before.peers[i];
    }
}

/* The state file names this start only when the whole vote file is from it. So a crash in between leaves a
 * pair that fits. */
static void keep_votes(struct control *c)
{
    bool protects_keys = c->server->standby != NULL || store_spares_keys(c->server->store);
    enum vote_task done = vote_writer_turn(c->votes, c->cluster, protects_keys);
    uint64_t votes = done == VOTES_WRITE ? c->state.boots : 0;

    vote_writer_report(c->votes, c->cluster, &c->written);
    if (done == VOTES_IDLE || votes == c->state.votes || c->writer == NULL)
        return;
    c->state.votes = votes;
    state_writer_give(c->writer, &c->state);
}

void identity_keep(struct control *c, int64_t now)
{
    if (c->writer != NULL) {
        c->written = state_writer_report(c->writer);
        cluster_remembered(c->cluster, c->written.save);
    }
    if (c->votes != NULL)
        keep_votes(c);
    if (c->writer == NULL)
        return;
    cluster_disk_is(c->cluster, c->written.disk);
    if (now <
        c->state_due_ms + (c->state_dirty || c->written.disk != CLUSTER_DISK_WORKS ? 0 : STATE_AGAIN_MS))
        return;
    c->state_dirty = false;
    c->state_due_ms = now + STATE_GAP_MS;
    if (!c->left)
        gather_peers(c);
    state_writer_give(c->writer, &c->state);
}

bool control_is_strict(const struct control *c)
{
    return c->server->options.consistency == CONSISTENCY_STRICT;
}

bool control_is_lone(struct control *c)
{
    uint32_t known = 0;

    pthread_mutex_lock(&c->lock);
    for (size_t i = 0; i < sizeof c->status.members / sizeof *c->status.members; i++)
        known += c->status.members[i];
    pthread_mutex_unlock(&c->lock);
    return control_is_strict(c) && c->seed_count == 0 && c->met_count == 0 && c->state.peer_count == 0 &&
           known <= 1;
}
