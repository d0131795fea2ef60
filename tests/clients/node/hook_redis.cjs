// With a Redis server, docs/adapters/node/register.mjs changes nothing. This script is a CommonJS module.

const { deepStrictEqual } = require('node:assert');
const Redis = require('ioredis');
const Valkey = require('iovalkey');
const { createClient } = require('redis');

const warnings = [];
process.removeAllListeners('warning').on('warning', (warning) => warnings.push(warning.message));

(async () => {
  const port = Number(process.env.REDIS_PORT);
  const reconnectOnError = (error) => warnings.push(`the application sees: ${error.message}`) && false;
  const clients = [new Redis(port), new Valkey(port, { reconnectOnError }),
    await createClient({ socket: { port, host: '127.0.0.1' } }).connect()];
  for (const [i, redis] of clients.entries()) {
    const replies = [];
    const note = (promise) => promise.then((reply) => replies.push(reply));
    const key = `page:${i}`;
    await Promise.all([redis.get(key), redis.get(key), redis.set(key, 'row'), redis.get(key)].map(note));
    deepStrictEqual(replies, [null, null, 'OK', 'row']);
  }
  deepStrictEqual((await clients[0].info('commandstats')).match(/cmdstat_[gs]et:calls=\d+/g).sort(),
    ['cmdstat_get:calls=9', 'cmdstat_set:calls=3']);
  deepStrictEqual(warnings, ['the hook changes nothing, because the server is not Corral 0.5 or newer']);
  process.exit(0);
})();
