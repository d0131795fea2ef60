#include "server/base/process/stop_signals.h"

#include <signal.h>

/* Without a handler, each of them would end the process at once, and the items would be lost. memcached stops
 * for a warm restart after SIGUSR1. nginx, uWSGI and their supervisors use SIGQUIT, and LXC uses SIGPWR. */
void stop_signals_list(sigset_t *signals)
{
    static const int all[] = {SIGINT, SIGTERM, SIGQUIT, SIGUSR1, SIGUSR2, SIGPWR};

    sigemptyset(signals);
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        sigaddset(signals, all[i]);
}

bool stop_signals_are_pending(void)
{
    sigset_t waiting, stops;

    stop_signals_list(&stops);
    return sigpending(&waiting) == 0 && sigandset(&waiting, &waiting, &stops) == 0 &&
           !sigisemptyset(&waiting);
}

enum stop_signal stop_signals_add(struct stop_signals *s, int64_t now_ms)
{
    if (!s->some) {
        *s = (struct stop_signals){true, now_ms};
        return STOP_SIGNAL_FIRST;
    }
    return now_ms - s->first_ms < STOP_SIGNAL_TOGETHER_MS ? STOP_SIGNAL_SAME : STOP_SIGNAL_AGAIN;
}
