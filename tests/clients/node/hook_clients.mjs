// Each kind of client that the hook supports, behind the same few functions.

import { createRequire } from 'node:module';
import { Cluster, Redis } from 'ioredis';
import { RESP_TYPES, createClient, createClientPool, createCluster, createSentinel } from 'redis';
import { REDIS_PORT, eventually } from './check.mjs';

const require = createRequire(import.meta.url);
const dependency = (parent, name) => createRequire(require.resolve(parent))(name); // an older version
const at = (port) => ({ host: '127.0.0.1', port: Number(port) });
const { CLUSTER_PORT, SENTINEL_PORT } = process.env;
const socket = at(REDIS_PORT);
const addAll = (batch, commands) => commands.reduce((all, [name, ...args]) => all[name](...args), batch);

function ioredis(client) {
  const values = (results) => results.map(([error, value]) => error ?? value);
  const batch = (pipeline, commands) => addAll(pipeline, commands).exec().then(values);
  client.on('error', () => {});
  return {
    client,
    call: (...words) => client.call(...words),
    get: (key) => client.get(key),
    getBuffer: (key) => client.getBuffer(key),
    mget: (keys) => client.mget(keys),
    set: (key, value) => client.set(key, value, 'EX', 600),
    setex: (key, value) => client.setex(key, 600, value),
    lock: (key) => client.set(key, 'mine', 'NX'),
    incr: (key) => client.incr(key),
    del: (key) => client.del(key),
    pipeline: (...commands) => batch(client.pipeline(), commands),
    multi: (...commands) => batch(client.multi(), commands),
  };
}

async function nodeRedis(client) {
  const batch = (commands) => addAll(client.multi(), commands);
  await client.on('error', () => {}).connect();
  return {
    client,
    call: (...words) => client.sendCommand(words),
    get: (key) => client.get(key),
    getBuffer: (key) => client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer }).get(key),
    mget: (keys) => client.mGet(keys),
    set: (key, value) => client.set(key, value, { EX: 600 }),
    setex: (key, value) => client.setEx(key, 600, value),
    lock: (key) => client.set(key, 'mine', { NX: true }),
    incr: (key) => client.incr(key),
    del: (key) => client.del(key),
    pipeline: (...commands) => batch(commands).execAsPipeline(),
    multi: (...commands) => batch(commands).exec(),
  };
}

export const KINDS = {
  ioredis: (options) => ioredis(new Redis({ ...socket, ...options })),
  'ioredis-resp2': () => ioredis(new Redis({ ...socket, protocol: 2 })),
  'ioredis-5': () => ioredis(new (dependency('bull', 'ioredis'))(socket)),
  'ioredis-automatic': () => ioredis(new Redis({ ...socket, enableAutoPipelining: true })),
  'ioredis-cluster': () => ioredis(new Cluster([at(CLUSTER_PORT)])),
  'ioredis-cluster-automatic': () => ioredis(new Cluster([at(CLUSTER_PORT)], { enableAutoPipelining: true })),
  'ioredis-sentinel': () => ioredis(new Redis({ name: 'mymaster', sentinels: [at(SENTINEL_PORT)] })),
  iovalkey: () => ioredis(new (require('iovalkey'))(socket)),
  'node-redis': (options) => nodeRedis(createClient({ socket, ...options })),
  'node-redis-resp2': () => nodeRedis(createClient({ socket, RESP: 2 })),
  'node-redis-5': () => nodeRedis(require('redis-5').createClient({ socket })),
  'node-redis-pool': () => nodeRedis(createClientPool({ socket }, { minimum: 2, maximum: 2 })),
  'node-redis-cluster': () => nodeRedis(createCluster({ rootNodes: [{ socket: at(CLUSTER_PORT) }] })),
  'node-redis-sentinel': () => nodeRedis(createSentinel({ name: 'mymaster', sentinelRootNodes: [at(SENTINEL_PORT)] })),
};

/** Stands for other processes, so its library has no hook. */
export const other = new (require('unhooked-ioredis'))(socket);

/** Returns the cached value, or '', and is no miss. */
export const peek = (key) => other.getrange(key, 0, -1);

/** Lets another process load the key. Returns a function that stores its value. */
export async function loadElsewhere(key) {
  const [, , , , , token] = await other.call('GETLEASE', key);
  return (value) => other.call('SETLEASE', key, token, value);
}

const nodes = (process.env.NODE_PORTS ?? String(REDIS_PORT)).split(' ').map((port) => new Redis(at(port)));

/** Returns the sum of a figure of INFO over all nodes. */
export async function figure(section, name) {
  const texts = await Promise.all(nodes.map((node) => node.info(section)));
  return texts.reduce((sum, text) => sum + Number(text.match(new RegExp(`^${name}[:=](\\d+)`, 'm'))?.[1] ?? 0), 0);
}

/** Calls start(), and returns { result } when this number of its reads have been told to wait. */
export async function waiting(reads, start) {
  const before = await figure('herd', 'herd_parked');
  const result = start();
  await eventually(`${reads} reads wait`, async () => (await figure('herd', 'herd_parked')) >= before + reads);
  return { result };
}
