// docs/adapters/node/register.mjs with each kind of client. The rule for *page:* lets readers wait for a minute.
//
//     node --import ./register.mjs hook.mjs [KIND...]

import { BINARY, KEY, checking, life, same } from './check.mjs';
import { KINDS, loadElsewhere, other, peek, waiting } from './hook_clients.mjs';

const READERS = 10;
const times = (count, call) => Promise.all(Array.from({ length: count }, call));

/** Each check gets a client, and a key that begins with a hash tag. */
const checks = {
  async stampede(redis, key) {
    let loads = 0;
    const { promise: query, resolve: endQuery } = Promise.withResolvers();
    const { result } = await waiting(READERS - 1, () => times(READERS, async () => (await redis.get(key)) ?? (
      loads++, await redis.set(key, await query), query)));
    same('another request during the wait', await redis.incr(`${key.replace('page', 'count')}`), 1);
    endQuery('row');
    same('values', await result, Array(READERS).fill('row'));
    same('loads', loads, 1);
  },

  async binaryValueAndKey(redis, key) {
    const store = await loadElsewhere(key + KEY);
    const { result } = await waiting(1, () => redis.getBuffer(key + KEY));
    await store(BINARY);
    same('value', await result, BINARY);
  },

  async staleSet(redis, key) {
    const batches = [redis.pipeline, redis.multi].map((batch) => (...args) => batch(['set', ...args]));
    for (const set of [redis.set, redis.setex, ...batches]) {
      same('miss', await redis.get(key), null);
      await other.del(key);
      await set(key, 'old');
      same('after the stale set', await peek(key), '');
      same('next miss', await redis.get(key), null);
      await set(key, 'new');
      same('after the next load', await peek(key), 'new');
      await other.del(key);
    }
  },

  async secondReadBehindLock(redis, key) {
    for (const lock of [async () => {}, () => redis.lock(key.replace('page', 'lock'))]) {
      same('first read', await redis.get(key), null);
      await lock();
      same('second read', await redis.get(key), null);
      await redis.set(key, 'row');
      same('value', await peek(key), 'row');
      await other.del(key);
    }
  },

  async severalKeys(redis, key) {
    const plain = key.replace('page', 'plain');
    const store = await loadElsewhere(key);
    await redis.set(`${key}hit`, 'before');
    const { result } = await waiting(2, () => Promise.all([
      redis.mget([`${key}hit`, key, plain]), redis.pipeline(['get', key], ['incr', `${plain}count`])]));
    await other.call('SET', `${key}hit`, 'after');
    await store('row');
    same('replies', await result, [['after', 'row', null], ['row', 1]]);
  },

  async loaderWaitsForNoOtherKey(redis, key) {
    await loadElsewhere(key);
    same('MGET', await redis.mget([key, `${key}a`, `${key}a`]), [null, null, null]);
    same('pipeline', await redis.pipeline(['get', key], ['get', `${key}b`], ['get', `${key}b`]), [null, null, null]);
    same('transaction', await redis.multi(['get', key], ['get', `${key}c`]), [null, null]);
  },

  async writerIsNotLost(redis, key) {
    same('a miss without a value', await redis.get(key), null);
    await other.del(key);
    const store = await loadElsewhere(key);
    await redis.set(key, 'written');
    await store('older');
    same('the older load', await peek(key) === 'older', false);
    await redis.set(`${key}a`, 'first');
    await redis.set(`${key}a`, 'second');
    same('without a miss', await redis.get(`${key}a`), 'second');
  },

  async laterWriteIsNotRead(redis, key, kind) {
    if (kind.endsWith('pool')) return; // its commands have no order
    await loadElsewhere(key);
    const { result } = await waiting(1, () => redis.get(key));
    await redis.set(key, 'later');
    same('while it polls', await result, null);
    same('together', await Promise.all([redis.get(`${key}a`), redis.set(`${key}a`, 'later')]), [null, 'OK']);
    same('in a pipeline', await redis.pipeline(['get', `${key}b`], ['incr', `${key}b`]), [null, 1]);
    same('the writes', [await peek(key), await peek(`${key}a`), await peek(`${key}b`)], ['later', 'later', '1']);
  },

  async errors(redis, key) {
    await other.rpush(key, 'element');
    same('wrong type', await redis.get(key).catch((error) => error.message.split(' ')[0]), 'WRONGTYPE');
    same('wrong type in MGET', await redis.mget([key]), [null]);
  },
};

const kinds = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(KINDS);
const stop = setTimeout(() => life(() => same('a read waits in vain', true, false)), 50000);

await life(...kinds.map((kind) => async () => {
  const redis = await KINDS[kind]();
  await times(4, () => redis.get('plain')); // a pool's connections learn the rules
  for (const [name, check] of Object.entries(checks)) {
    checking(`${kind}, ${name}`);
    stop.refresh();
    await check(redis, `{${kind}-${name}}page:`, kind);
  }
}));
