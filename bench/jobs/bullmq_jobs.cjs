// The jobs of bench/jobs/run for BullMQ: the worker if there is an argument, or else the producer.
const { createInterface } = require('node:readline')
const { Queue, Worker } = require('node:module').createRequire(`${process.env.MODULES}/`)('bullmq')

console.warn = () => {} // about the eviction policy

const JOBS = +process.env.JOBS
const PRODUCERS = 4
const connection = { host: '127.0.0.1', port: +process.env.REDIS_PORT, maxRetriesPerRequest: null }

function work () {
  let done = 0
  const count = async () => { if (++done % JOBS === 0) console.log('done') }
  return new Worker('jobs', count, { connection, concurrency: 10, removeOnComplete: { count: 100 } })
}

function produce () {
  const queue = new Queue('jobs', { connection })
  const add = async () => { for (let n = 0; n < JOBS / PRODUCERS; n++) await queue.add('count', {}) }
  createInterface(process.stdin).on('line', () => Array.from({ length: PRODUCERS }, add))
}

if (process.argv[2]) work()
else produce()
