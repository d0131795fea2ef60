// One query for a missing key, for applications that use ioredis or node-redis with a single connection.
//
//   const html = await cached(redis, 'page:1', 60, () => renderPage(1));
//
// One caller, of all processes together, loads the value. The others poll, so they never hold up the connection.
// If the key is deleted in the meantime, the value is not stored, because it may be old. For the same reason, callers
// share only their polls, and never the result of load().
// If load() throws, its caller gets the error, and the next caller loads the value. Errors of the client are thrown, too.

import { isUtf8 } from 'node:buffer';
import { asLease, poll } from './polls.mjs';

export async function cached(redis, key, seconds, load) {
  let lease = await getLease(redis, key);
  while (lease.state === 'filling' || lease.taken) lease = await poll(redis, key, () => getLease(redis, key));
  if (lease.state === 'live' || lease.state === 'negative') return lease.value;
  lease.taken = true; // the other callers that share this reply keep waiting
  try {
    const value = asStored(await load());
    if (lease.state === 'granted') {
      const flags = value === null ? ['NEGATIVE'] : [];
      await send(redis, 'SETLEASE', key, lease.token, value ?? '', 'EX', seconds, ...flags);
    } else if (value !== null) {
      await (isIoredis(redis) ? redis.set(key, value, 'EX', seconds) : send(redis, 'SET', key, value, 'EX', seconds));
    }
    return value;
  } catch (error) {
    release(redis, key, lease);
    throw error;
  }
}

/** Returns the result of load() as later callers will read it, so that a miss and a hit give the same value. */
function asStored(value) {
  if (value === null || value === undefined) return null;
  if (['string', 'number', 'bigint', 'boolean'].includes(typeof value)) return String(value);
  if ([String, Date, URL].some((type) => value instanceof type)) return String(value);
  if (Buffer.isBuffer(value) && isUtf8(value)) return String(value);
  throw new TypeError('cached(): load() must return a string or null. Convert other values, for example with JSON.stringify()');
}

/** Returns the reply of GETLEASE as an object. A Redis server has no leases, so each caller loads the value there. */
async function getLease(redis, key) {
  const askedAt = performance.now();
  try {
    return { ...asLease(await send(redis, 'GETLEASE', key)), askedAt };
  } catch (error) {
    if (!/unknown command/i.test(error.message)) throw error;
    const value = await (isIoredis(redis) ? redis.get(key) : send(redis, 'GET', key));
    return { state: value === null ? 'missing' : 'live', value };
  }
}

/** Ends the lease, so that the next caller need not wait. Does not wait for the reply, because the node may be down. */
function release(redis, key, lease) {
  // If the lease has expired, another caller may have the next one.
  const held = lease.state === 'granted' && performance.now() - lease.askedAt < lease['lease-ms'];
  if (held) send(redis, 'INVALIDATE', key).catch(() => {});
}

function isIoredis(redis) {
  return typeof redis?.call === 'function';
}

function send(redis, command, key, ...rest) {
  if (isIoredis(redis)) return redis.call(command, prefixed(redis, key), ...rest);
  if (typeof redis?.sendCommand !== 'function') throw new TypeError('cached(): pass a client of ioredis or node-redis');
  const words = [command, prefixed(redis, key), ...rest].map((word) => (Buffer.isBuffer(word) ? word : String(word)));
  const options = { typeMapping: {} }; // the application may have chosen Buffers or Maps for its own replies
  const isReadOnly = false;
  if (redis.nodeClient) return redis.sendCommand(words[1], isReadOnly, words, options); // createCluster()
  if (redis.getMasterNode) return redis.sendCommand(isReadOnly, words, options); // createSentinel()
  return redis.sendCommand(words, options);
}

/** The libraries add their keyPrefix only in the commands that they know. Without this, del() would delete another key. */
function prefixed(redis, key) {
  const prefix = redis.options?.keyPrefix ?? redis._keyPrefix; // the pools and clusters of node-redis have no `options`
  return prefix ? prefix + key : key;
}
