/* forwarded_transaction.h - executes a transaction from another node, because its keys are here. */
#ifndef CORRAL_FORWARDED_TRANSACTION_H
#define CORRAL_FORWARDED_TRANSACTION_H

#include "server/core/batch.h"

/* The data of the request is the body of a TRANSACTION frame. x->session must not be in MULTI. The reply is
 * that of EXEC. If this node does not serve all keys, asked->status says so. If the transaction has to wait,
 * this function is called again with the same body. */
void inbound_transaction(struct exec *x, const struct entry *frame);

#endif
