// driver.mjs MODULES SHAPE PORT... - serves the requests of real.py with Node's libraries, with a client for each port.

import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { cached } from '../../docs/adapters/node/cached.mjs';

const [modules, shape, ...ports] = process.argv.slice(2);
const require = createRequire(`${modules}/`);

/** Adds the usual fetch(): read the key, and after a miss, load and store it. */
function cacheAside(client) {
  return {
    ...client,
    async fetch(key, ttl, load) {
      let value = await client.get(key);
      if (value === null || value === undefined) {
        value = await load();
        await client.put(key, value, ttl);
      }
      return { value };
    },
  };
}

function ioredis(url) {
  const { Redis } = require('ioredis');
  const redis = new Redis(url);
  return cacheAside({
    redis,
    get: (key) => redis.get(key),
    put: (key, value, ttl) => redis.set(key, value, 'EX', ttl),
    delete: (key) => redis.del(key),
  });
}

function ioredisWithCached(url) {
  const client = ioredis(url);
  return { ...client, fetch: async (key, ttl, load) => ({ value: await cached(client.redis, key, ttl, load) }) };
}

function keyv(url) {
  // createKeyv() adds no prefix to the keys, so the rule for page:* applies.
  const store = require('@keyv/redis').createKeyv(url, { throwOnErrors: true });
  return cacheAside({
    store,
    get: (key) => store.get(key),
    put: (key, value, ttl) => store.set(key, value, ttl * 1000),
    delete: (key) => store.delete(key),
  });
}

function cacheManager(url) {
  const client = keyv(url);
  const cache = require('cache-manager').createCache({ stores: [client.store] });
  const running = new Set(); // wrap() merges the calls for a key, but does not report it
  return {
    ...client,
    async fetch(key, ttl, load) {
      const merged = running.has(key);
      running.add(key);
      try {
        return { value: await cache.wrap(key, load, ttl * 1000), merged };
      } finally {
        if (!merged) running.delete(key);
      }
    },
  };
}

const connect = { ioredis, cached: ioredisWithCached, keyv, 'cache-manager': cacheManager }[shape];
const clients = ports.map((port) => connect(`redis://127.0.0.1:${port}`));
const queries = new Map();
const send = (message) => process.stdout.write(`${JSON.stringify(message)}\r\n`);

function query(id) {
  send({ id, load: true });
  return new Promise((done) => queries.set(id, done)).finally(() => queries.delete(id));
}

async function serve(client, { id, op, key, value, ttl }) {
  try {
    if (op === 'fetch') send({ id, ...(await client.fetch(key, ttl, () => query(id))) });
    else send({ id, value: await client[op](key, value, ttl) });
  } catch (error) {
    send({ id, error: error.message });
  }
}

createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', (line) => {
  const message = JSON.parse(line);
  if (message.op === 'loaded') queries.get(message.id)(message.value);
  else serve(clients[message.process], message);
});
