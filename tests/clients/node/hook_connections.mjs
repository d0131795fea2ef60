// docs/adapters/node/register.mjs: rules, users, databases, reconnects and failed loads. The rules are those of hook.mjs.

import { once } from 'node:events';
import { cached } from './cached.mjs';
import { REDIS_PORT, between, checking, eventually, life, same } from './check.mjs';
import { KINDS, figure, loadElsewhere, other, peek, waiting } from './hook_clients.mjs';
import { bytesOf, matcherOf } from './hook/patterns.mjs';

const [, RULES] = await other.config('GET', 'herd-protect');
const polls = () => figure('commandstats', 'cmdstat_getlease:calls');
const warnings = [];
process.removeAllListeners('warning').on('warning', (warning) => warnings.push(warning.message));

/** A read of `key` must wait for another process, which knows this key as `fullKey`. */
async function waitsFor(redis, key, fullKey = key) {
  const store = await loadElsewhere(fullKey);
  const { result } = await waiting(1, () => redis.get(key));
  await store('row');
  same(`${fullKey} after the wait`, await result, 'row');
}

const checks = {
  async noFurtherRequests(connect, key) {
    const redis = await connect();
    await redis.set(key, 'row');
    await other.config('RESETSTAT');
    const began = performance.now();
    for (let i = 0; i < 50; i++) {
      same('replies', [await redis.get(key), await redis.mget([key, 'plain']), await redis.get('plain')],
        ['row', ['row', null], null]);
    }
    same('reads and polls', [await figure('commandstats', 'cmdstat_get:calls'), await polls()], [100, 0]);
    between('requests for the rules', await figure('commandstats', 'cmdstat_client\\|polling:calls'),
      1, 1 + (performance.now() - began) / 1000);
  },

  async followsRules(connect, key) {
    const redis = await connect();
    const news = key.replace('page', 'news');
    const isPolled = async (i) => (await polls()) < await redis.get(`${news}${i}`).then(polls);
    let keys = 0;
    same('without a rule', await isPolled(keys++), false);
    await other.config('SET', 'herd-protect', `${RULES}; *news:*`);
    await eventually('the new rule', () => isPolled(keys++));
    await other.config('SET', 'herd-protect', RULES);
    await eventually('the removed rule', async () => !(await isPolled(keys++)));
  },

  async prefixAndDatabase(connect, key) {
    const redis = await connect({ keyPrefix: key, db: 3, database: 3 });
    await other.select(3);
    await waitsFor(redis, '1', `${key}1`);
    same('miss', await redis.get('2'), null);
    await other.del(`${key}2`);
    await redis.set('2', 'old');
    same('stale set', await peek(`${key}2`), '');

    await loadElsewhere(`${key}3`);
    const { result } = await waiting(1, () => redis.get('3'));
    await other.select(0);
    await other.set(`${key}3`, 'of database 0');
    await redis.client.select(0);
    same('a read before SELECT', await result, null);
  },

  async ruleOfOneDatabase(connect, key) {
    const news = key.replace('page', 'news');
    await other.config('SET', 'herd-protect', `${RULES}; db:2 *news:* park 60000 lease 60000 reload off`);
    const redis = await connect();
    const before = await polls();
    same('a miss in database 0', [await redis.get(news), await polls()], [null, before]);
    await Promise.all([other.select(2), redis.client.select(2)]);
    await waitsFor(redis, news);
    await waitsFor(await connect({ db: 2, url: `redis://127.0.0.1:${REDIS_PORT}/2` }), `${news}url`);
    await other.select(0);
    await other.config('SET', 'herd-protect', RULES);
  },

  async limitedUsers(connect, key) {
    for (const [i, rights] of [['+@all', '-@dangerous'], ['+@read', '+@write']].entries()) {
      await other.acl('SETUSER', 'shop', 'reset', 'on', '>secret', '~*page:*', ...rights);
      await waitsFor(await connect({ username: 'shop', password: 'secret', enableReadyCheck: false }), `${key}${i}`);
    }
    for (const [i, rights] of [['+get', '+set'], ['+get', '+set', '+client']].entries()) {
      await other.acl('SETUSER', 'shop', 'reset', 'on', '>secret', '~*', ...rights);
      const redis = await connect({ username: 'shop', password: 'secret', enableReadyCheck: false });
      same('first miss', await redis.get(`${key}first${i}`), null);
      same('miss', await redis.get(`${key}few${i}`), null);
      await other.del(`${key}few${i}`);
      await redis.set(`${key}few${i}`, 'old');
      same('the rule alone refuses the stale set', await peek(`${key}few${i}`), '');
    }
    same('warnings', warnings, ['the hook changes nothing, because the user lacks one of the rights +client|polling +getlease']);
  },

  async reconnect(connect, key) {
    const redis = await connect();
    const id = await (redis.client.clientId?.() ?? redis.client.client('ID'));
    const store = await loadElsewhere(key);
    same('a load begins', await redis.get(`${key}loaded`), null);
    const { result } = await waiting(1, () => redis.get(key));
    const reconnected = new Promise((resolve) => { redis.client.once('ready', resolve); });
    await other.client('KILL', 'ID', id);
    await other.del(`${key}loaded`);
    await reconnected;
    await store('row');
    same('the waiting read', await result, 'row');
    await redis.set(`${key}loaded`, 'old');
    same('the stale set', await peek(`${key}loaded`), '');
    await waitsFor(redis, `${key}after`);
  },

  async closedClient(connect, key) {
    const redis = await connect();
    await loadElsewhere(key);
    const { result } = await waiting(1, () => redis.get(key));
    await redis.client.quit();
    same('the waiting read', await result, null);
    await other.del(key);
    const next = await connect();
    await next.get('plain');
    await next.set(key, 'old');
    same('its value, whose miss the server has not counted', await peek(key), '');
  },

  async openTransaction(connect, key) {
    const redis = await connect();
    const store = await loadElsewhere(key);
    const { result } = await waiting(1, () => redis.get(key));
    await redis.call('MULTI');
    same('a queued read', await redis.get(`${key}queued`), 'QUEUED');
    await loadElsewhere(`${key}clock`);
    const before = await polls();
    cached(other, `${key}clock`, 60, () => 'row');
    await eventually('the time of some polls', async () => (await polls()) > before + 4);
    await other.del(`${key}clock`);
    same('EXEC', await redis.call('EXEC'), [null]);
    await store('row');
    same('the waiting read', await result, 'row');
  },

  async commandRightAfterRead(connect, key) {
    for (const [i, words] of [['XREAD', 'STREAMS', 'events', '0'], ['FLUSHDB'], ['SELECT', '0'], ['WAIT', '0', '0']].entries()) {
      const redis = await connect();
      let loads = 0;
      await redis.get('plain'); // during its handshake, ioredis would send SELECT first
      for (let visits = 0; visits < 2 && await peek(key + i) === ''; visits++) {
        await Promise.all([redis.get(key + i), redis.call(...words)]);
        await redis.set(key + i, `row ${++loads}`);
      }
      same(`the value with ${words[0]}`, await peek(key + i), i < 2 ? 'row 1' : 'row 2');
    }
  },

  async refusedTokenKeepsOrder(connect, key) {
    await other.acl('SETUSER', 'shop', 'reset', 'on', '>secret', '~*', '+@all', '-set');
    const redis = await connect({ username: 'shop', password: 'secret' });
    const laterWrites = [[() => {}, 'first'], [(name) => redis.setex(name, 'second'), 'second'], [redis.del, '']];
    for (const [i, [write, value]] of laterWrites.entries()) {
      same('miss', await redis.get(key + i), null);
      await Promise.all([redis.setex(key + i, 'first'), write(key + i)]);
      same('value', await peek(key + i), value);
    }
  },

  async failedLoad(connect, key) {
    const redis = await connect();
    const failing = key.replace('page', 'failing');
    same('the load that fails', await redis.get(failing), null);
    await other.ping();
    same('the next load', await redis.get(failing), null);
    await redis.set(failing, 'row');
    same('its value', await peek(failing), 'row');
  },

  async softDelete(connect, key) {
    const redis = await connect();
    const soft = key.replace('page', 'soft');
    await redis.set(soft, 'old');
    await other.del(soft);
    same('reads', (await Promise.all([redis.get(soft), redis.get(soft)])).sort(), [null, 'old']);
  },

  async invalidationOfNitro(connect, key) {
    const redis = await connect();
    const keys = [`nitro:${key}.json`, `${key}.json`];
    await redis.get('plain');
    for (const name of keys) same('SET', [await redis.set(name, 'row'), await redis.client.set(name, 'null')], ['OK', 'OK']);
    same('values', await Promise.all(keys.map(peek)), ['', 'null']);
  },

  async withCached(connect, key) {
    const redis = await connect();
    let read;
    await cached(redis.client, key, 60, async () => {
      read = await waiting(1, () => redis.get(key));
      return 'row';
    });
    same('a read during cached()', await read.result, 'row');
  },
};

await life(...['ioredis', 'node-redis'].flatMap((kind) => Object.entries(checks).map(([name, check]) => async () => {
  checking(`${kind}, ${name}`);
  await check(KINDS[kind], `${kind}-${name}-page:`);
})), async function transactionDuringHandshake() {
  checking('iovalkey');
  const { client } = KINDS.iovalkey();
  await once(client, 'connect');
  await client.multi({ pipeline: false });
  await client.get('handshake-page:');
  same('EXEC', await client.exec(), [[null, null]]);
}, async function patternsAsInKeys() {
  const keys = ['', 'a', 'ab', 'abab', 'b-', 'a*b', 'a]', 'a\\', 'a\nb', 'é', 'aéb', '^', 'a[b'];
  const patterns = ['a*', '*a*b', '*b*b*', '?', '??', 'a??b', 'a\\*b', '[a-b]*', '[b-a]?', '[^a]*', 'a[\\]]', 'a[', 'a[b', 'a\\',
    '[]', '[^]', 'é', '*[-]', '[a-]', 'a?b', '.', 'a**'];
  await other.select(5);
  await other.mset(keys.flatMap((key) => [key, 1]));
  for (const pattern of patterns) {
    same(pattern, keys.filter((key) => matcherOf(['*x*y*', pattern]).test(bytesOf(key))).sort(),
      (await other.keys(pattern)).sort());
  }
  same('a long key', matcherOf(['*a*a*a*a*a*a*b']).test('a'.repeat(5000)), false);
});
