// docs/adapters/node/cached.mjs with each kind of client of node-redis.
//
//     cached_clients.mjs [SENTINEL_PORT]: with a cluster of Corral, or else with a Redis server

import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { RESP_TYPES, createClient, createClientPool, createCluster, createSentinel } from 'redis';
import { cached } from './cached.mjs';
import { REDIS_PORT, between, life, rejects, same } from './check.mjs';

const CALLERS = 20;
const sentinelPort = Number(process.argv[2]);
const url = `redis://127.0.0.1:${REDIS_PORT}`;
const keyPrefix = 'shop:';
const typeMapping = { [RESP_TYPES.BLOB_STRING]: Buffer, [RESP_TYPES.SIMPLE_STRING]: Buffer, [RESP_TYPES.MAP]: Map };
const clients = {
  ioredis: new Redis(url, { keyPrefix, lazyConnect: true }),
  resp2: createClient({ url, RESP: 2 }),
  resp3: createClient({ url, RESP: 3, keyPrefix }),
  buffers: createClient({ url, RESP: 3, commandOptions: { typeMapping } }),
  pool: createClientPool({ url, keyPrefix }),
};
if (sentinelPort) {
  clients.cluster = createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${process.env.CLUSTER_PORT}` }], keyPrefix });
  clients.sentinel = createSentinel({ name: 'mymaster', sentinelRootNodes: [{ host: '127.0.0.1', port: sentinelPort }], keyPrefix });
}

async function check(name, redis) {
  const read = (load) => cached(redis, name, 600, load);
  let loads = 0;
  const slowLoad = () => sleep(50, 'é').finally(() => loads++);
  await redis.connect();
  await rejects(`${name}: a failed load`, read(() => Promise.reject(new Error('failed'))), /^failed$/);
  const values = await Promise.all(Array.from({ length: CALLERS }, () => read(slowLoad)));
  same(`${name}: values`, values, Array(CALLERS).fill('é'));
  between(`${name}: loads`, loads, 1, sentinelPort ? 1 : CALLERS);
  same(`${name}: a hit`, await read(() => 'loaded again'), 'é');
  between(`${name}: TTL`, await redis.ttl(name), 300, 600);
  await redis.del(name);
  same(`${name}: no row`, await read(() => null), null);
  if (!sentinelPort) return;
  await redis.del(name);
  await read(() => redis.del(name).then(() => 'old'));
  same(`${name}: a delete during the load`, await read(() => 'new'), 'new');
}

await life(...Object.entries(clients).map(([name, redis]) => () => check(name, redis)), async function noClient() {
  for (const wrong of [undefined, Promise.resolve(clients.resp2)]) {
    await rejects('no client', cached(wrong, 'key', 60, null), /ioredis or node-redis/);
  }
});
