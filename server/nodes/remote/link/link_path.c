#include "server/nodes/remote/link/link_path.h"

#include <netinet/in.h>
#include <sys/param.h>
#include <sys/socket.h>

#include <linux/tcp.h>

#include "server/nodes/control/control.h"
#include "server/nodes/remote/link/link.h"

/* This side cannot see that the other one repeats an answer, so each sign of a poor path counts for a while.
 */
enum { STAYS_POOR_MS = 2000 };

/* Pings may take another route than the link, and are too small to show a wrong MTU. A machine whose process
 * is busy may drop packets, too, but then it closes its window. */
static bool has_timed_out(const struct link *l)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;

    return l->state == LINK_UP && getsockopt(l->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_retransmits > 0 && info.tcpi_snd_wnd > 0;
}

/* A request has waited for some time before its first ping. */
static int64_t mute_ms(const struct link *l, instant now)
{
    if (l->path.unanswered_ms < CONTROL_PING_MS)
        return 0;
    return MIN(l->path.unanswered_ms + LINK_PATH_FIRST_LOOK_MS, now.ms - l->heard_ms);
}

const struct link_path *link_path_look(struct link *l, instant now)
{
    const struct worker *w = l->links->worker;
    int64_t hold_ms = option_live(w->exec.options, cluster_hold_ms);
    struct link_path *p = &l->path;
    struct ping_report pings;

    if (!is_before(p->looked, now))
        return p;
    p->looked = now;
    pings = control_ping(w->server->control, &l->node);
    p->unanswered_ms = pings.unanswered_ms;
    if (pings.is_lossy || (pings.round_trip_ms > hold_ms && pings.round_trip_ms > LINK_SILENCE_MIN_MS) ||
        has_timed_out(l))
        p->poor_until = after(now, (span){STAYS_POOR_MS});
    if (l->state == LINK_UP && mute_ms(l, now) >= CONTROL_PING_MS && p->found_mute.ms <= l->heard_ms) {
        p->found_mute = now;
        w->server->found_mute_ms = now.ms;
    }
    return p;
}

int64_t link_path_mute_ms(struct link *l, instant now)
{
    (void)link_path_look(l, now);
    return mute_ms(l, now);
}
