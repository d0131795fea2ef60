// What the sites on Node.js have in common. ../README.md describes their requests.

import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import mysql from 'mysql2/promise';

const database = mysql.createPool({ socketPath: process.env.DB_SOCKET, database: 'site', connectionLimit: 40 });

export const untilStart = (headers) => sleep(Math.max(headers.start * 1000 - Date.now(), 0));

export async function render(id, { seconds, visit }) {
  const [[row]] = await database.query(`SELECT version, SLEEP(?) AS visit_${+visit} FROM articles WHERE id = ?`, [+seconds, +id]);
  return `version ${row.version} at ${performance.now()}`;
}

export async function edit(id, deleteKey) {
  await database.query('UPDATE articles SET version = version + 1 WHERE id = ?', [+id]);
  await deleteKey();
  const [[row]] = await database.query('SELECT version FROM articles WHERE id = ?', [+id]);
  return `version ${row.version}`;
}

/** A view gets the key, the article's number and the headers. */
export function serve(views) {
  createServer(async ({ url, headers }, response) => {
    const [, view, section, id] = url.split('/');
    await untilStart(headers);
    try {
      response.end(await views[view](`page:${section}:${id}`, id, headers));
    } catch (error) {
      response.writeHead(500).end(error.message);
    }
  }).listen(process.env.PORT, '127.0.0.1');
}
