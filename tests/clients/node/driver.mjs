// The driver of the Node libraries. tests/real_nodes/drivers.py explains what a driver does.

import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

const AVOID_MS = 10000; // how long a memcached client avoids a server that has failed
const FAILOVER_MS = 1750; // a new client is of no use earlier
const [, , library, mode, timeoutMs, ...addresses] = process.argv;
const timeout = Number(timeoutMs);
const nodes = addresses.map((address) => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const ignore = () => {}; // the libraries connect again by themselves, and requests report their own errors
const soon = () => 50;

// node-redis and GLIDE's cluster client stay with a frozen node. memjs and memcached never end a request whose connection
// was closed. So the application has its own deadline, and tries once more with a new client and the next address.
function withDeadline(milliseconds, open) {
  let client;
  async function attempt(method, words) {
    let timer;
    const deadline = new Promise((_, reject) => (timer = setTimeout(reject, milliseconds, new Error('no reply'))));
    try {
      client ??= open();
      return await Promise.race([client[method](...words), deadline]);
    } catch (error) {
      Promise.resolve(client).then((old) => old.close()).catch(ignore);
      client = undefined;
      nodes.push(nodes.shift());
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
  const twice = (method) => (...words) => attempt(method, words).catch(() => attempt(method, words));
  return { get: twice('get'), set: twice('set') };
}

const whenConnected = (connected, close) => ({
  get: async (key) => (await connected).get(key),
  set: async (key, value) => (await connected).set(key, value),
  close,
});

async function ioredis() {
  const { default: Redis } = await import('ioredis');
  const options = { connectTimeout: timeout, socketTimeout: timeout, maxRetriesPerRequest: null };
  if (mode === 'cluster') {
    return new Redis.Cluster(nodes, {
      redisOptions: options, slotsRefreshTimeout: timeout, clusterRetryStrategy: soon,
    }).on('error', ignore);
  }
  const where = mode === 'plain' ? nodes[0] : {
    sentinels: nodes, name: 'mymaster', sentinelCommandTimeout: timeout, sentinelRetryStrategy: soon,
  };
  return new Redis({ ...where, ...options, retryStrategy: soon }).on('error', ignore);
}

async function nodeRedis() {
  const { createClient, createCluster, createSentinel } = await import('redis');
  const socket = { reconnectStrategy: soon };
  if (mode === 'cluster') {
    // The timeout makes it leave a frozen node, and the pings keep idle connections from timing out.
    return createCluster({
      rootNodes: nodes.map((node) => ({ socket: node })),
      defaults: { socket: { ...socket, socketTimeout: timeout, connectTimeout: timeout }, pingInterval: timeout / 2 },
      topologyRefreshOnReconnectionAttemptStrategy: 100,
    }).on('error', ignore).connect();
  }
  const open = {
    plain: () => createClient({ socket: { ...nodes[0], ...socket } }),
    sentinel: () => createSentinel({ name: 'mymaster', sentinelRootNodes: [...nodes] }),
  }[mode];
  return withDeadline(FAILOVER_MS, () => {
    const client = open().on('error', ignore);
    return whenConnected(client.connect().then(() => client), () => client.destroy());
  });
}

async function glide() {
  const { GlideClient, GlideClusterClient, Logger } = await import('@valkey/valkey-glide');
  Logger.init('off');
  const options = {
    addresses: nodes,
    requestTimeout: timeout,
    connectionBackoff: { numberOfRetries: 2, factor: 25, exponentBase: 2 },
    advancedConfiguration: { connectionTimeout: timeout },
  };
  if (mode === 'plain') return GlideClient.createClient(options);
  return withDeadline(FAILOVER_MS, () => {
    const connected = GlideClusterClient.createClient(options);
    return whenConnected(connected, async () => (await connected).close());
  });
}

async function memjs() {
  const { default: { Client } } = await import('memjs');
  const options = {
    timeout: timeout / 1000, conntimeout: timeout / 1000, retries: 1, failover: mode === 'list', failoverTime: AVOID_MS / 1000,
    logger: { log: ignore },
  };
  return withDeadline(timeout + 200, () => {
    const client = Client.create(addresses.join(), options);
    return {
      get: async (key) => (await client.get(key)).value,
      set: (key, value) => client.set(key, value, {}),
      close: () => client.close(),
    };
  });
}

async function memcached() {
  const { default: Memcached } = await import('memcached');
  return withDeadline(timeout, () => {
    const client = new Memcached(addresses, { timeout, retries: 0 });
    const [get, set] = [client.get, client.set].map((method) => promisify(method).bind(client));
    return { get, set: (key, value) => set(key, value, 0), close: () => client.end() };
  });
}

const client = await { ioredis, 'node-redis': nodeRedis, GLIDE: glide, memjs, memcached }[library]();
for await (const line of createInterface({ input: process.stdin })) {
  const [verb, key, value] = line.split(' ');
  try {
    if (verb === 'set') {
      console.log((await client.set(key, value)) ? 'stored' : 'error not stored');
    } else {
      const found = await client.get(key);
      console.log(found === null || found === undefined ? 'miss' : `hit ${found}`);
    }
  } catch (error) {
    console.log('error', String(error).replaceAll('\n', ' '));
  }
}
process.exit(0);
