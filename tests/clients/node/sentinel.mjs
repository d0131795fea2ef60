// ioredis or node-redis as a Sentinel client; see python/sentinel.py.
//
//     sentinel.mjs ioredis|redis master|slave KEY SENTINEL_PORT...

import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const [, , kind, role, key, ...ports] = process.argv;
const sentinels = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const password = process.env.PASSWORD;
const tls = process.env.CA_FILE ? { ca: readFileSync(process.env.CA_FILE) } : undefined;

async function byIoredis() {
  const { default: Redis } = await import('ioredis');
  const sealed = tls ? { tls, sentinelTLS: tls, enableTLSForSentinelMode: true } : {};
  const client = new Redis({
    sentinels, name: 'shop', role, password, sentinelPassword: 'ask', failoverDetector: true, ...sealed,
  });
  return client.on('error', () => {}); // it connects again by itself
}

async function byNodeRedis() {
  const { createSentinel } = await import('redis');
  const socket = tls ? { tls: true, ...tls } : {};
  const client = createSentinel({
    RESP: 3,
    name: 'shop',
    sentinelRootNodes: sentinels,
    sentinelClientOptions: { password: 'ask', socket },
    nodeClientOptions: { password, socket },
    replicaPoolSize: role === 'slave' ? 1 : 0,
  });
  await client.on('error', () => {}).connect();
  return client;
}

const client = await (kind === 'ioredis' ? byIoredis() : byNodeRedis());
let ended = false;
let last;
let longest = 0;
process.on('SIGTERM', () => (ended = true));
for (let number = 1; ; number++) {
  const isLast = ended;
  try {
    await client.set(key, String(number));
    const value = await client.get(key);
    if (value !== String(number)) console.log(`error: got ${value} instead of ${number}`);
    if (last === undefined) console.log('begins');
    longest = Math.max(longest, performance.now() - (last ?? performance.now()));
    last = performance.now();
    if (isLast) break;
  } catch (error) {
    console.log(`error: ${error}`);
  }
  await sleep(20);
}
console.log(`longest_ms=${longest.toFixed(0)}`);
process.exit(0);
