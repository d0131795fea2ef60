// long_queue.mjs add|work - fills a queue of BullMQ with waiting, delayed and prioritized jobs, or does them all.
import { Queue, Worker } from 'bullmq'

const connection = { host: '127.0.0.1', port: +process.env.REDIS_PORT, maxRetriesPerRequest: null }
const JOBS = 3000
const kinds = [{}, { delay: 1 }, { priority: 1 }]

if (process.argv[2] === 'add') {
  const jobs = Array.from({ length: JOBS }, (_, n) => ({ name: 'job', data: { n }, opts: { jobId: `${n}-${'x'.repeat(70)}`, ...kinds[n % 3] } }))
  await new Queue('mail', { connection }).addBulk(jobs)
} else {
  let done = 0
  await new Promise(resolve => new Worker('mail', async () => {}, { connection, concurrency: 20 })
    .on('completed', () => ++done === JOBS && resolve()))
}
process.exit(0)
