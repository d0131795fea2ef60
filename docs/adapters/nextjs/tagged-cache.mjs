// A cache with tags for the two handlers beside this file. https://nextjs.org/docs/app/guides/self-hosting
//
// Corral keeps the tags together with the value. So revalidateTag() drops any number of pages by one short command, and
// reading a page takes one request. On a redis server, each read compares the page with its tags by a second request.
//
// While the node is down, each read is a miss and nothing is stored, so Next.js renders each page again.

import { once } from 'node:events';
import v8 from 'node:v8';
import Redis from 'ioredis';

const YEAR = 365 * 24 * 3600;
const TAGS_MAX = 64; // tags that Corral keeps with one key
const TAGS_PER_COMMAND = 1000; // a node refuses more than 4,096
const DROPS_MAX = 50000; // tags in the record of drops, and tags that wait for the node
const TIMEOUT_MS = Number(process.env.CORRAL_TIMEOUT_MS ?? 2000);

// Pages of an older build do not fit the files of the new one. So set CORRAL_PREFIX to the number of your build.
const prefix = process.env.CORRAL_PREFIX ?? 'next:';

// The record of drops is a sorted set of tags, each with the time of its last drop. It serves the tags that are not
// kept with the value, such as the paths that only a reader knows. Its member HORIZON has the time up to which drops
// may be missing. All of this is one key, so if it is evicted, the horizon is gone, too, and no old entry counts.
const DROPS = `${prefix}drops`;
const HORIZON = '';

// Next.js loads the handlers several times in one process, and they share the connection and its state.
const shared = (globalThis.corralState ??= { isCorral: undefined, undropped: new Set(), retry: undefined, warnedAt: 0 });
const redis = (globalThis.corralConnection ??= connect());

/** Returns a stored entry, or undefined. The reader may know tags and paths that the entry does not have. */
export async function read(key, readerTags = []) {
  try {
    await ready();
    const [[bytes], readerDrop] = await Promise.all([redis.mgetBuffer(prefix + key), lastDrop(readerTags)]);
    if (!bytes) return undefined;
    const { storedAt, compare, ...entry } = v8.deserialize(bytes);
    return storedAt > readerDrop && storedAt > (await lastDrop(compare)) ? entry : undefined;
  } catch (error) {
    warn(error);
    return undefined;
  }
}

/** Stores an entry for some seconds. If begunAt is given, what was dropped since then counts. */
export async function write(key, entry, tags = [], seconds = YEAR, begunAt = undefined) {
  const now = Date.now();
  const storedAt = begunAt ?? now;
  try {
    await ready();
    const names = [...new Set(tags)];
    const kept = (await isCorral()) ? names.splice(0, TAGS_MAX) : [];
    // Readers do not compare the kept tags, and a drop that comes before the SET does not concern the entry.
    const isOld = async () => begunAt !== undefined && begunAt <= (await lastDrop(kept));
    if (await isOld()) return;
    const value = v8.serialize({ ...entry, storedAt, compare: names });
    const ttl = Math.max(1, Math.min(Math.ceil(seconds), YEAR));
    await Promise.all([
      startRecord(now - 1),
      redis.call('SET', prefix + key, value, 'EX', ttl, ...(kept.length > 0 ? ['TAGS', ...kept.map((t) => prefix + t)] : [])),
    ]);
    if (await isOld()) await redis.del(prefix + key);
  } catch (error) {
    warn(error);
  }
}

/**
 * Drops all entries that have one of these tags. If that fails, it throws. It also tries again when the node is back,
 * because Next.js often calls this after it has sent its response, and then the application does not see the error.
 */
export async function drop(tags) {
  if (tags.length === 0) return;
  try {
    await ready();
    await sendDrop(tags);
  } catch (error) {
    for (const tag of tags) if (shared.undropped.size < DROPS_MAX) shared.undropped.add(tag);
    throw error;
  }
}

function connect() {
  const connection = new Redis(process.env.CORRAL_URL ?? 'redis://127.0.0.1:6379', {
    // No command waits for the next connection. The page would hang, and a late SET could undo a drop.
    enableOfflineQueue: false,
    maxRetriesPerRequest: 0,
    autoResendUnfulfilledCommands: false,
    connectTimeout: TIMEOUT_MS,
    commandTimeout: TIMEOUT_MS,
    socketTimeout: 2 * TIMEOUT_MS, // leaves a node that has frozen
    retryStrategy: (tries) => Math.min(50 * tries, 500),
  });
  connection.setMaxListeners(0); // all requests that arrive while it connects wait for it
  connection.on('error', warn);
  connection.on('close', () => (shared.isCorral = undefined)); // the next server may be of the other kind
  connection.on('ready', () => ready().catch(warn));
  return connection;
}

/** Repeats the drops that have failed. It waits for a connection only as long as nothing has failed yet. */
async function ready() {
  if (redis.status !== 'ready') {
    if (shared.warnedAt > 0) throw new Error('no connection');
    await once(redis, 'ready', { signal: AbortSignal.timeout(TIMEOUT_MS) });
  }
  if (shared.undropped.size > 0) shared.retry ??= repeatDrops().finally(() => (shared.retry = undefined));
  await shared.retry;
}

async function repeatDrops() {
  const tags = [...shared.undropped];
  shared.undropped.clear();
  try {
    await sendDrop(tags);
  } catch (error) {
    for (const tag of tags) shared.undropped.add(tag);
    throw error;
  }
}

async function sendDrop(tags) {
  for (let i = 0; i < tags.length; i += TAGS_PER_COMMAND) {
    const some = tags.slice(i, i + TAGS_PER_COMMAND);
    const [, , size] = await Promise.all([
      redis.zadd(DROPS, 'GT', ...some.flatMap((tag) => [Date.now(), tag])),
      redis.expire(DROPS, YEAR),
      redis.zcard(DROPS),
    ]);
    if (await isCorral()) await redis.call('INVALIDATE', 'TAG', ...some.map((t) => prefix + t));
    if (size > DROPS_MAX) await forgetOldDrops(size - DROPS_MAX * 0.9);
  }
}

/** Returns the latest time at which one of these tags may have been dropped. */
async function lastDrop(tags) {
  if (tags.length === 0) return 0;
  const times = await redis.zmscore(DROPS, HORIZON, ...tags);
  if (times[0] !== null) return Math.max(...times.map(Number));
  await startRecord(Date.now() - 1);
  return Infinity;
}

/** Gives the record of drops a horizon, unless it has one. */
async function startRecord(horizon) {
  if (await redis.zadd(DROPS, 'NX', horizon, HORIZON)) await redis.expire(DROPS, YEAR);
}

/** Moves the horizon first, so that no reader overlooks a drop. */
async function forgetOldDrops(count) {
  const [, time] = (await redis.zrange(DROPS, count, count, 'WITHSCORES')).flat();
  if (time === undefined) return; // evicted in the meantime
  await redis.zadd(DROPS, 'XX', 'GT', time, HORIZON);
  await redis.zremrangebyscore(DROPS, '-inf', `(${time}`);
}

async function isCorral() {
  return (shared.isCorral ??= (await redis.info('server')).includes('server_name:corral'));
}

/** Logs at most one line in ten seconds. */
function warn(error) {
  if (Date.now() - shared.warnedAt < 10000) return;
  shared.warnedAt = Date.now();
  console.warn(`Corral's cache handler has failed, so Next.js renders without it: ${error.message || error.code}`);
}
