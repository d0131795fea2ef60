// docs/adapters/node/cached.mjs: whatever load() returns, a hit gives the same result as the miss before it.

import { Redis } from 'ioredis';
import { cached } from './cached.mjs';
import { REDIS_PORT, life, rejects, same } from './check.mjs';

const redis = new Redis(REDIS_PORT);
await redis.config('SET', 'lease-default-ms', '60000');

await life(async function storable() {
  const cases = [['text', 'text'], ['', ''], [42, '42'], [true, 'true'], [new Date(0), String(new Date(0))],
    [Buffer.from('é'), 'é'], [null, null], [undefined, null]];
  for (const [i, [loaded, wanted]] of cases.entries()) {
    same(`the miss of ${loaded}`, await cached(redis, `row:${i}`, 60, () => loaded), wanted);
    same(`the hit of ${loaded}`, await cached(redis, `row:${i}`, 60, () => 'loaded again'), wanted);
    await redis.del(`row:${i}`);
    same(`${loaded} after a delete`, await cached(redis, `row:${i}`, 60, () => 'new'), 'new');
  }
}, async function refused() {
  for (const [i, loaded] of [{ name: 'Ada' }, ['a'], Buffer.from([0xff])].entries()) {
    await rejects(JSON.stringify(loaded), cached(redis, `object:${i}`, 60, () => loaded), /JSON\.stringify/);
    same('the next caller loads', await cached(redis, `object:${i}`, 60, () => 'text'), 'text');
  }
});
redis.disconnect();
