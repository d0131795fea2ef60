// The jobs of kills.py for BullMQ: the worker of the queues in the arguments, or else the producer.
const { setTimeout: sleep } = require('node:timers/promises')
const { Queue, Worker } = require('node:module').createRequire(`${process.env.MODULES}/`)('bullmq')

const connection = { host: '127.0.0.1', port: +process.env.REDIS_PORT, db: 2, maxRetriesPerRequest: null, retryStrategy: () => 30 }
const ignore = () => {}

function work (queue) {
  // A job that a worker has taken without getting the reply comes back when its lock has ended.
  const options = { connection, lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 100, runRetryDelay: 30, drainDelay: 1, removeOnComplete: { count: 100 } }
  new Worker(queue, async job => console.log(`done ${queue} ${job.data.number}`), options).on('error', ignore)
}

async function produce () {
  const queues = { now: new Queue('now', { connection }).on('error', ignore), later: new Queue('later', { connection }).on('error', ignore) }
  for (let number = 1; ; number++) {
    const queue = number % 4 ? 'now' : 'later'
    await sleep(Math.random() * 2000 / process.env.RATE)
    await queues[queue].add('note', { number }).then(() => console.log(`added ${queue} ${number}`), ignore)
  }
}

if (process.argv[2]) process.argv.slice(2).forEach(work)
else produce()
