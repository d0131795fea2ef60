// A Node.js site with Keyv, or with ioredis and cached(). All requests of a process share one connection.

import { createKeyv } from '@keyv/redis';
import { cached } from 'corral-cached';
import { Redis } from 'ioredis';
import { edit, render, serve } from './articles.mjs';

const keyv = createKeyv(process.env.CACHE_URL, { throwOnErrors: true });
const redis = new Redis(process.env.CACHE_URL);

serve({
  async read(key, id, headers) {
    let page = await keyv.get(key);
    if (page === undefined) await keyv.set(key, page = await render(id, headers), headers.ttl * 1000);
    return page;
  },
  cached: (key, id, headers) => cached(redis, key, headers.ttl, () => render(id, headers)),
  edit: (key, id) => edit(id, () => keyv.delete(key)),
});
