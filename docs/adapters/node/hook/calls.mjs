// Says in which context the application has called a command.
//
// Some applications lock a key after a miss, and read it again. This read must not wait for the load that its own caller is
// about to begin. So each miss is delivered in a callback of its own. Whatever runs before the next callback is caused by this
// miss. That goes on through the reply of a lock in the cache.

import { setImmediate } from 'node:timers';

const LOCK_COMMANDS_MAX = 2;

let tick = null;
let cause = null;

/**
 * `group` is the same for all commands of a pipeline. Its `missed` has the names for which the group gets a miss. `tick` is the
 * same for commands that were called together, and `cause` has the names whose misses have just been delivered.
 */
export function newCall(group = {}) {
  if (tick === null) {
    tick = {};
    process.nextTick(() => { tick = null; });
  }
  return { group, tick, cause };
}

/** Resolves to `reply`. The code that awaits it runs with this cause. */
export function deliver(reply, names, lockCommands = 0) {
  return new Promise((resolve) => {
    setImmediate(() => {
      cause = { names, lockCommands };
      resolve(reply);
    });
    setImmediate(() => { cause = null; });
  });
}

/** Returns a function that delivers the reply if this command may take a lock after a miss, and otherwise undefined. */
export function lockDelivery(command, args, call) {
  if (call.cause === null || call.cause.lockCommands === LOCK_COMMANDS_MAX) return undefined;
  const mayLock = command === 'set' ? args.slice(2).some((word) => /^nx$/i.test(word)) : /^(setnx|eval|fcall)/.test(command);
  return mayLock ? (reply) => deliver(reply, call.cause.names, call.cause.lockCommands + 1) : undefined;
}
