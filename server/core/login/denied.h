/* denied.h - records that a client was refused something: for ACL LOG, the log and INFO.
 *
 * The caller sends the reply. */
#ifndef CORRAL_DENIED_H
#define CORRAL_DENIED_H

#include "server/access/denials.h"
#include "server/core/exec.h"

/* `user` is the name of the user. If the login failed, it is the name that the client has sent. */
void denied(struct exec *x, enum denial_reason reason, struct slice object, struct slice user);

#endif
