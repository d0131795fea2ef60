// docs/adapters/node/cached.mjs: callers share their polls, but never a lease or an old value.

import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { cached } from './cached.mjs';
import { REDIS_PORT, between, eventually, life, rejects, same } from './check.mjs';

const CALLERS = 50;
const connect = (options) => new Redis(REDIS_PORT, '127.0.0.1', options);
const other = connect();

/** Lets another client take the lease. Returns when all callers have polled. */
async function waitingCallers(key, load) {
  const herd = { redis: connect(), replies: 0 };
  const counting = { call: (...words) => herd.redis.call(...words).finally(() => herd.replies++) };
  await other.call('GETLEASE', key);
  herd.results = Promise.all(Array.from({ length: CALLERS }, () => cached(counting, key, 60, load).catch((e) => e.message)));
  await eventually('a poll', () => herd.replies > CALLERS);
  return herd;
}

await life(async function onePollAndOneLoad() {
  let loads = 0;
  const began = performance.now();
  const herd = await waitingCallers('page:1', () => sleep(200, `load ${++loads}`));
  await other.del('page:1');
  same('values', await herd.results, Array(CALLERS).fill('load 1'));
  between('polls', herd.replies - CALLERS, 1, (performance.now() - began) / 10);
}, async function failedLoadReachesOneCaller() {
  let loads = 0;
  const herd = await waitingCallers('page:2', () => {
    if (++loads === 1) throw new Error('failed');
    return `load ${loads}`;
  });
  await other.del('page:2');
  same('after a failed load', (await herd.results).sort(), ['failed', ...Array(CALLERS - 1).fill('load 2')]);
}, async function lostConnectionReachesAllCallers() {
  const herd = await waitingCallers('page:3', () => 'value');
  herd.redis.disconnect();
  same('errors', await herd.results, Array(CALLERS).fill('Connection is closed.'));
}, async function deleteDuringLoad() {
  const redis = connect();
  let later;
  await cached(redis, 'page:4', 60, async () => {
    await other.del('page:4');
    later = cached(redis, 'page:4', 60, () => sleep(50, 'new'));
    return 'old';
  });
  same('the old value is cached', (await other.get('page:4')) === 'old', false);
  same('after the delete', [await later, await other.get('page:4')], ['new', 'new']);
}, async function noCallerJoinsASentPoll() {
  const pending = [];
  const redis = { call: () => new Promise((reply) => pending.push(reply)) };
  const first = cached(redis, 'key', 60, null);
  pending[0]({ state: 'filling' });
  await eventually('the poll', () => pending.length === 2);
  const second = cached(redis, 'key', 60, null);
  redis.call = async () => ({ state: 'live', value: 'new' });
  pending[2]({ state: 'filling' });
  await sleep(0);
  pending[1]({ state: 'live', value: 'old' });
  same('a delayed poll', [await first, await second], ['old', 'new']);
}, async function failedStoreEndsTheLease() {
  const redis = connect();
  await rejects('a wrong TTL', cached(redis, 'page:5', -1, () => 'value'), /expire/);
  same('the next caller gets the lease', (await redis.call('GETLEASE', 'page:5')).includes('granted'), true);
}, async function keyPrefix() {
  const redis = connect({ keyPrefix: 'shop:' });
  await cached(redis, 'page:6', 60, () => 'old');
  same('the key has the prefix', await other.get('shop:page:6'), 'old');
  await redis.del('page:6');
  same('del() with a prefix', await cached(redis, 'page:6', 60, () => 'new'), 'new');
});
