/* resp_error.h - decides what the error of a RESP server means for the request.
 * Some errors mean that the request is wrong, so no server will ever accept it. All other errors describe the
 * state of the server, which can change: a replica can be promoted, and a full disk can be cleaned up. There
 * is no complete list of the errors of the second kind, and there will be new ones. So an unknown error
 * counts as a state. */
#ifndef CORRAL_ORIGIN_RESP_ERROR_H
#define CORRAL_ORIGIN_RESP_ERROR_H

/* In all functions, `error` is the text of the reply without the '-'. */

/* Returns true if the request is wrong. For example, the key has another type, or the value is too large. */
bool resp_error_is_final(const char *error);
/* Returns true if the server answers no requests at the moment. */
bool resp_error_concerns_all(const char *error);
/* Returns true if the server accepts no writes at the moment, whatever their key is. For other errors, this
 * is unknown. */
bool resp_error_concerns_writes(const char *error);
/* Returns true if a new connection may help, because the name may belong to another server by now. */
bool resp_error_wants_new_connection(const char *error);
/* Returns true if the server belongs to a redis cluster, and another node has the key. */
bool resp_error_is_elsewhere(const char *error);

#endif
