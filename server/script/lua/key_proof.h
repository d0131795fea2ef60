/* key_proof.h - proves that a script uses only the keys that it declares, and that it does not loop.
 *
 * Such a script never needs more than its claims, so all workers may run one at the same time (base/gate.h).
 * Most scripts for locks and rate limits are like this. Any other script is as correct, but needs the turn.
 *
 * The proof follows the byte code, and notes what each register holds. It only succeeds if:
 * (1) The script has no loops, defines no functions, and uses only harmless globals, for example `math`.
 * (2) `redis`, redis.call, redis.pcall and KEYS are never stored in a table or passed to a function, and KEYS
 *     is not changed.
 * (3) In each call, the name of the command is a constant, and all keys are elements of KEYS. */
#ifndef CORRAL_KEY_PROOF_H
#define CORRAL_KEY_PROOF_H

#include <lua.h>

/* Returns true if the proof succeeds for the Lua function on top of the stack, which stays there. If it has
 * parameters, the first one is the table of its keys, as for FCALL. */
bool key_proof_holds(lua_State *lua);

#endif
