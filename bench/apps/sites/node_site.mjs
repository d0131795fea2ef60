// A Node.js site with Keyv, or with ioredis and cached(). ../README.md describes its requests.

import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { cached } from '../../../docs/adapters/node/cached.mjs';

const require = createRequire(new URL('../../../obj/apps/', import.meta.url));
const { createKeyv } = require('@keyv/redis');
const { Redis } = require('ioredis');
const database = require('mysql2/promise').createPool({ socketPath: process.env.DB_SOCKET, database: 'site', connectionLimit: 40 });

// All requests of a machine share one connection.
const ports = process.env.CACHE_PORTS.split(' ');
const machines = [0, 1, 2].map((number) => `redis://127.0.0.1:${ports[number % ports.length]}`)
  .map((url) => ({ keyv: createKeyv(url, { throwOnErrors: true }), redis: new Redis(url) }));

async function render(id, { seconds, visit }) {
  const [[row]] = await database.query(`SELECT version, SLEEP(?) AS visit_${+visit} FROM articles WHERE id = ?`, [+seconds, id]);
  return `version ${row.version} at ${performance.now()}`;
}

const views = {
  async read({ keyv }, key, id, headers) {
    let page = await keyv.get(key);
    if (page === undefined) await keyv.set(key, page = await render(id, headers), headers.ttl * 1000);
    return page;
  },
  cached: ({ redis }, key, id, headers) => cached(redis, key, headers.ttl, () => render(id, headers)),
  async edit({ keyv }, key, id) {
    await database.query('UPDATE articles SET version = version + 1 WHERE id = ?', [id]);
    await keyv.delete(key);
    const [[row]] = await database.query('SELECT version FROM articles WHERE id = ?', [id]);
    return `version ${row.version}`;
  },
};

createServer(async ({ url, headers }, response) => {
  const [, view, section, id] = url.split('/');
  await sleep(Math.max(headers.start * 1000 - Date.now(), 0));
  try {
    response.end(await views[view](machines[headers.machine], `page:${section}:${id}`, +id, headers));
  } catch (error) {
    response.writeHead(500).end(error.message);
  }
}).listen(process.env.PORT, '127.0.0.1');
