/* inherit.h - gives this process what a node has got from the shell or script that started it: limits,
 * priority, processors, control group, folder and user. Call these functions in the child that becomes the
 * new node, while the old one still runs. */
#ifndef CORRAL_TOOL_INHERIT_H
#define CORRAL_TOOL_INHERIT_H

#include <sys/types.h>

/* Enters the control group of the node. Only root may usually do this. Otherwise, the group stays the same.
 */
void inherit_group(pid_t node);
/* Takes over everything else. `stays_root` means that root has started the node, and the node has changed its
 * user itself. Returns NULL, or the reason why this process cannot get something that the node has. */
const char *inherit_from(pid_t node, bool stays_root);

#endif
