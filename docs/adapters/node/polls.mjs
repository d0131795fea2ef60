// What cached() and the hook have in common: they poll for a key that another caller loads.

import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 20;

/** For each client, a map from a key to its next poll, which has not been sent yet. */
const nextPolls = new WeakMap();

/**
 * Calls ask() soon. All callers that wait for a key share one request. None joins it after it was sent, so no reply is older
 * than a call.
 */
export function poll(client, key, ask) {
  const polls = nextPolls.getOrInsertComputed(client, () => new Map());
  return polls.getOrInsertComputed(key, async () => {
    await sleep(POLL_MS);
    polls.delete(key);
    return ask();
  });
}

/** Returns the reply of GETLEASE as an object. In RESP2, it is a list of pairs. */
export function asLease(reply) {
  if (!Array.isArray(reply)) return { ...reply };
  return Object.fromEntries(reply.flatMap((word, i) => (i % 2 === 0 ? [[word, reply[i + 1]]] : [])));
}
