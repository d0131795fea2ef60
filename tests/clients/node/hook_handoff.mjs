// A node that stops sends its clients to another one. docs/adapters/node/register.mjs must turn polling on there, too.
//
//     node --import ./register.mjs hook_handoff.mjs PID

import { mock } from 'node:test';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { REDIS_PORT, eventually, life, same } from './check.mjs';

const socket = { host: '127.0.0.1', port: REDIS_PORT };
const clients = [new Redis(socket), await createClient({ socket }).connect()];
const call = (client, ...words) => client.call?.(...words) ?? client.sendCommand(words);
const hasMoved = async (client) => !(await call(client, 'CLIENT', 'INFO')).includes(`laddr=127.0.0.1:${REDIS_PORT} `);
const requestsForRules = async (client) => Number((await client.info('commandstats')).match(/polling:calls=(\d+)/)?.[1] ?? 0);

await life(async function handoff() {
  for (const client of clients) await client.get('plain');
  const now = performance.now();
  mock.method(performance, 'now', () => now); // or else the hook would ask again after a second
  process.kill(Number(process.argv[2]), 'SIGTERM');
  for (const client of clients) {
    await eventually('another node', () => hasMoved(client));
    const before = await requestsForRules(client);
    await client.get('plain');
    same('requests for the rules', await requestsForRules(client), before + 1);
  }
});
