/* stop_signals.h - decides what a stop signal means: to stop the node, or to stop it without waiting.
 * Programs that pass signals on, for example `timeout` and foreman, may send the same request twice: to the
 * node, and to its process group. Nobody has sent this second signal on purpose, so it must not cost the
 * items. People, and scripts that wait in between, take longer than STOP_SIGNAL_TOGETHER_MS. */
#ifndef CORRAL_STOP_SIGNALS_H
#define CORRAL_STOP_SIGNALS_H

#include <stdint.h>
#include <sys/select.h> /* sigset_t */

enum { STOP_SIGNAL_TOGETHER_MS = 80 };

enum stop_signal {
    STOP_SIGNAL_FIRST,
    STOP_SIGNAL_SAME, /* belongs to the first signal: ignore it */
    STOP_SIGNAL_AGAIN /* stop at once */
};

/* If all fields are 0, no signal has arrived yet. */
struct stop_signals {
    bool some;
    int64_t first_ms;
};

/* Sets *signals to all signals that mean "stop". */
void stop_signals_list(sigset_t *signals);
/* Returns true if such a signal is blocked and waits. It stays pending, so that the event loop gets it. */
bool stop_signals_are_pending(void);
/* Notes a signal. now_ms must come from a clock that cannot be set. */
enum stop_signal stop_signals_add(struct stop_signals *signals, int64_t now_ms);

#endif
