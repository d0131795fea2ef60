// rsmq reads TIME in a transaction with the keys of its queue. The arguments are the ports of three nodes.
import RedisSMQ from 'rsmq';
import { life, same } from './check.mjs';

const nodes = process.argv.slice(2).map((port) => new RedisSMQ({ host: '127.0.0.1', port: +port, realtime: true }));

async function messages() {
  for (let n = 0; n < 12; n++) {
    const qname = `mail-${n}`;
    const [producer, worker, dashboard] = [0, 1, 2].map((k) => nodes[(n + k) % 3]);

    same('created', await producer.createQueueAsync({ qname, vt: 600 }), 1);
    const id = await producer.sendMessageAsync({ qname, message: 'hello' });
    const received = await worker.receiveMessageAsync({ qname });
    same('received', [received.id, received.message, received.rc], [id, 'hello', 1]);
    same('hidden from others', await producer.receiveMessageAsync({ qname }), {});
    const { msgs, hiddenmsgs, totalsent } = await dashboard.getQueueAttributesAsync({ qname });
    same('counted', [msgs, hiddenmsgs, totalsent], [1, 1, 1]);
    same('deleted', await worker.deleteMessageAsync({ qname, id }), 1);
    same('queue deleted', await dashboard.deleteQueueAsync({ qname }), 1);
  }
  same('no queue is left', await nodes[0].listQueuesAsync(), []);
}

await life(messages);
