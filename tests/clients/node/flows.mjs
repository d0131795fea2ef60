// BullMQ adds a flow with several scripts in one transaction. The arguments are the ports of three nodes with the user "shop".
import { once } from 'node:events';
import { FlowProducer, Worker } from 'bullmq';
import { life, same } from './check.mjs';

const nodes = process.argv.slice(2).map((port) => ({
  prefix: 'shop',
  // INFO is in @dangerous, so this user has to turn off both checks, as with Redis.
  skipVersionCheck: true,
  connection: { host: '127.0.0.1', port: +port, username: 'shop', password: 'secret', enableReadyCheck: false, skipVersionCheck: true },
}));

async function parentsGetTheResultsOfTheirChildren() {
  const children = [1, 2, 3, 4, 5, 6].map((n) => ({ name: 'item', queueName: `items-${n % 3}`, data: { n } }));
  const orders = new Worker('orders', async (job) => Object.values(await job.getChildrenValues()), nodes[0]);

  nodes.forEach((node, k) => new Worker(`items-${k}`, async (job) => job.data.n, node));
  for (const node of nodes) {
    const completed = once(orders, 'completed');
    await new FlowProducer(node).add({ name: 'order', queueName: 'orders', children });
    same('results', (await completed)[1].sort(), [1, 2, 3, 4, 5, 6]);
  }
}

await life(parentsGetTheResultsOfTheirChildren);
