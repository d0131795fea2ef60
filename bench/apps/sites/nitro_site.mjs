// A Nitro site with a cached function, over unstorage and ioredis. nitro.config.mjs builds it.

import { defineHandler } from 'nitro';
import { defineCachedFunction } from 'nitro/cache';
import { useKV } from 'nitro/kv';
import redisDriver from 'unstorage/drivers/redis';
import { edit, render, untilStart } from './articles.mjs';

useKV().mount('cache', redisDriver({ url: process.env.CACHE_URL, lib: () => import('ioredis') }));

const page = defineCachedFunction(async (_, id, headers) => ({ text: await render(id, headers), ttl: +headers.ttl }), {
  name: 'page',
  getKey: (section, id) => `${section}:${id}`,
  maxAge: 3600,
  getMaxAge: ({ value }) => value.ttl,
});

export default defineHandler(async ({ req, url }) => {
  const [, view, section, id] = url.pathname.split('/');
  const headers = Object.fromEntries(req.headers);
  await untilStart(headers);
  return view === 'edit' ? edit(id, () => page.invalidate(section, id)) : (await page(section, id, headers)).text;
});
