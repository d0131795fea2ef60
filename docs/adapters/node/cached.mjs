// One query for a missing key, for applications that use ioredis with a single connection.
//
//   const html = await cached(redis, 'page:1', 60, () => renderPage(1));
//
// One caller, of all processes together, loads the value. The others poll, so they never hold up the connection.
// If the key is deleted in the meantime, the value is not stored, because it may be old. For the same reason, callers
// share only their polls, and never the result of load().
// If load() throws, its caller gets the error, and the next caller loads the value. Errors of ioredis are thrown, too.

const POLL_MS = 20;

/** For each client, a map from a key to its next poll, which has not been sent yet. */
const nextPolls = new WeakMap();

export async function cached(redis, key, seconds, load) {
  let lease = await getLease(redis, key);
  while (lease.state === 'filling' || lease.taken) lease = await poll(redis, key);
  if (lease.state === 'live' || lease.state === 'negative') return lease.value;
  lease.taken = true; // the other callers that share this reply keep waiting
  try {
    const value = asStored(await load());
    if (lease.state === 'granted') {
      const flags = value === null ? ['NEGATIVE'] : [];
      await redis.call('SETLEASE', prefixed(redis, key), lease.token, value ?? '', 'EX', seconds, ...flags);
    } else if (value !== null) {
      await redis.set(key, value, 'EX', seconds);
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
  if (Buffer.isBuffer(value) && value.equals(Buffer.from(String(value)))) return String(value);
  throw new TypeError('cached(): load() must return a string or null. Convert other values, for example with JSON.stringify()');
}

/** All callers that wait for a key share one request. None joins it after it was sent, so no reply is older than a call. */
function poll(redis, key) {
  if (!nextPolls.has(redis)) nextPolls.set(redis, new Map());
  const polls = nextPolls.get(redis);
  if (!polls.has(key)) {
    polls.set(key, new Promise((done) => setTimeout(done, POLL_MS)).then(() => {
      polls.delete(key);
      return getLease(redis, key);
    }));
  }
  return polls.get(key);
}

/** Returns the reply of GETLEASE as an object. A Redis server has no leases, so each caller loads the value there. */
async function getLease(redis, key) {
  const askedAt = performance.now();
  try {
    const reply = await redis.call('GETLEASE', prefixed(redis, key));
    if (!Array.isArray(reply)) return { ...reply, askedAt };
    return { ...Object.fromEntries(reply.flatMap((word, i) => (i % 2 === 0 ? [[word, reply[i + 1]]] : []))), askedAt };
  } catch (error) {
    if (!/unknown command/i.test(error.message)) throw error;
    const value = await redis.get(key);
    return { state: value === null ? 'missing' : 'live', value };
  }
}

/** Ends the lease, so that the next caller need not wait. Does not wait for the reply, because the node may be down. */
function release(redis, key, lease) {
  // If the lease has expired, another caller may have the next one.
  const held = lease.state === 'granted' && performance.now() - lease.askedAt < lease['lease-ms'];
  if (held) redis.call('INVALIDATE', prefixed(redis, key)).catch(() => {});
}

/** ioredis adds its keyPrefix only in the commands that it knows. Without this, del() would delete another key. */
function prefixed(redis, key) {
  return redis.options?.keyPrefix ? redis.options.keyPrefix + key : key;
}
