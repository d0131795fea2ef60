// A site with BentoCache, the cache of AdonisJS, over ioredis. It locks a missing key within the process, and reads it again.

import { BentoCache, bentostore } from 'bentocache';
import { redisDriver } from 'bentocache/drivers/redis';
import { Redis } from 'ioredis';
import { edit, render, serve } from './articles.mjs';

const store = bentostore().useL2Layer(redisDriver({ connection: new Redis(process.env.CACHE_URL) }));
const cache = new BentoCache({ default: 'redis', stores: { redis: store } });

serve({
  read: (key, id, headers) => cache.getOrSet({ key, ttl: headers.ttl * 1000, factory: () => render(id, headers) }),
  edit: (key, id) => edit(id, () => cache.delete({ key })),
});
