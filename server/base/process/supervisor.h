/* supervisor.h - tells systemd that the node is ready, or needs more time: sd_notify(3). */
#ifndef CORRAL_SUPERVISOR_H
#define CORRAL_SUPERVISOR_H

/* Sends a state, for example "READY=1". Returns false if systemd has not asked for it, or if sending failed;
 * errno has the reason. */
bool supervisor_tell(const char *state);
/* Asks systemd for more time to start or to stop. Call it again and again during long work, from any thread:
 * it sends a message every few seconds. The unit needs NotifyAccess=main. */
void supervisor_ask_for_time(void);

#endif
