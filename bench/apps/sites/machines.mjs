// Runs a Node.js site in three processes, on consecutive ports. The Makefile copies the sites to their libraries in obj/apps.
//
//     machines.mjs SITE [OPTION OF NODE...]

import { fork } from 'node:child_process';

const [site, ...execArgv] = process.argv.slice(2);
const ports = process.env.CACHE_PORTS.split(' ');

const children = [0, 1, 2].map((number) => {
  const CACHE_URL = `redis://127.0.0.1:${ports[number % ports.length]}`;
  const env = { ...process.env, PORT: +process.env.PORT + number, CACHE_URL };
  return fork(site, { cwd: import.meta.dirname, env, execArgv }).on('exit', () => process.exit(1));
});
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL'))).on('SIGTERM', () => process.exit(0));
