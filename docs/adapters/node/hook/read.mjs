// A GET, GETEX or MGET that may miss a protected key. It then polls until it may load the key, or until it can read it again.

import { asLease, poll } from '../polls.mjs';
import { deliver } from './calls.mjs';
import { UNCOUNTED, addMiss, isMissed, isRefreshed } from './misses.mjs';
import { bytesOf } from './patterns.mjs';

const READS_MAX = 4; // The key may be deleted again and again.

// The server's defaults, for when it cannot be reached.
const WAIT_MS = 800;
const LEASE_MS = 10000;

const isRedirection = (error) => /^(MOVED|ASK) /.test(error.message);

export class Read {
  /** Its client has written one of the keys after this read, so it must not be repeated. */
  isOvertaken = false;
  /** Its connection is used for something else now, so it can send nothing. */
  isCutOff = false;

  #missedAt;

  constructor(connection, command, args, call) {
    this.connection = connection;
    this.call = call;
    this.words = [command, ...args];
    this.isList = command === 'mget';
    this.keys = (this.isList ? args : args.slice(0, 1)).map(bytesOf);
    this.database = connection.driver.database();
    this.rereads = call.cause && this.keys.map((_, i) => call.cause.names.delete(this.#name(i)) && isMissed(this.#name(i)));
  }

  /**
   * Returns undefined if the application may have this reply. Otherwise, returns a promise of a better one. again() repeats the
   * command. `canRedirect` says that a cluster client will handle a MOVED error.
   */
  finish(reply, again, canRedirect) {
    const values = this.isList ? reply : [reply];
    if (this.connection.isPolling && (this.rereads || values.includes(null))) {
      const isMiss = (_, i) => this.#isHidden(i) || (values[i] === null && this.#isProtected(i));
      if (this.keys.some(isMiss)) return this.#wait(values, again, canRedirect).finally(() => this.end());
    }
    this.end();
    return undefined;
  }

  end() {
    this.connection.forget(this);
  }

  #name(i) {
    return `${this.database} ${this.keys[i]}`;
  }

  #isProtected(i) {
    return this.connection.protects(this.keys[i], this.database);
  }

  #isHidden(i) {
    return this.rereads?.[i] && isRefreshed(this.#name(i));
  }

  #waitedMs() {
    return Math.max(1, Math.round(performance.now() - this.#missedAt));
  }

  async #wait(firstValues, again, canRedirect) {
    this.#missedAt = performance.now();
    const missed = (this.call.group.missed ??= new Set());
    const misses = new Map(); // by the index of the key; null if it has been counted before
    const note = (i, miss) => {
      if (miss === undefined) return;
      misses.set(i, miss);
      missed.add(this.#name(i));
    };
    let values = firstValues;
    const unsettled = () => [...this.keys.keys()]
      .filter((i) => values[i] === null && !misses.has(i) && this.#isProtected(i));

    this.keys.forEach((_, i) => this.rereads?.[i] && (values[i] === null || this.#isHidden(i)) && note(i, null));
    for (let reads = 1; reads < READS_MAX && !this.isOvertaken && unsettled().length > 0; reads++) {
      await Promise.all(unsettled().map((i) => this.#awaitKey(i, (miss) => note(i, miss))));
      if (unsettled().length === 0 || this.isOvertaken || !this.connection.canSend) break;
      try {
        const reply = await again();
        values = this.isList ? reply : [reply];
      } catch (error) {
        if (canRedirect && isRedirection(error)) throw error;
        break;
      }
    }
    await Promise.all(unsettled().map(async (i) => note(i, missOf(await this.#ask(i, 'MISSED')))));

    const result = values.map((value, i) => (misses.has(i) ? null : value));
    const reply = this.isList ? result : result[0];
    for (const [i, miss] of misses) if (miss !== null) addMiss(this.#name(i), miss);
    return misses.size > 0 ? deliver(reply, missed) : reply;
  }

  /** Returns when the key should be read again, or after it has called onMiss(). */
  async #awaitKey(i, onMiss) {
    let hasReply = false;
    const ask = () => this.#ask(i, 'POLL', String(hasReply ? this.#waitedMs() : 0));
    let lease = await ask();
    let waitMs = WAIT_MS;
    let isShared = false;

    for (;;) {
      const isWaiting = lease.state === 'filling' || lease.state === 'offline';
      const mayReload = lease.state === 'ready' && isShared && !this.isOvertaken && this.#waitedMs() < lease['lease-ms'];
      hasReply ||= lease.state !== 'offline';
      if (lease.state === 'filling') waitMs = lease['lease-ms'];
      if (lease.state === 'ready' && !mayReload) return;
      if (isWaiting && this.#waitedMs() >= waitMs && lease.state === 'offline') break;
      // A caller that has to load one key does not wait for others, because two such callers could wait for each other.
      if (isWaiting && (this.isOvertaken || this.call.group.missed.size > 0)) {
        lease = await this.#ask(i, 'MISSED');
        break;
      }
      if (!isWaiting && !mayReload && !lease.taken) break;
      isShared = isWaiting && !(isShared && this.#waitedMs() >= waitMs);
      lease = await (isShared ? poll(this.connection, this.#name(i), ask) : ask());
    }
    lease.taken = true; // the other readers that share this reply have to ask for themselves
    if (lease.state === 'turned away') throw lease.error;
    onMiss(missOf(lease));
  }

  /** Never throws. Besides the server's states, there are `offline`, `failed`, `unknown` and `turned away`. */
  async #ask(i, ...words) {
    const { connection } = this;
    if (this.isCutOff) connection.pauseSoon();
    if (this.isCutOff || !connection.driver.isOpen()) return { state: 'failed' };
    if (!connection.canSend) return { state: 'offline' };
    try {
      return asLease(await connection.request(['GETLEASE', this.words[1 + i], ...words]));
    } catch (error) {
      if (!connection.driver.isReply(error)) return { state: 'offline' };
      if (isRedirection(error)) return { state: 'ready', 'lease-ms': 0 };
      if (/^TRYAGAIN too many fetches/.test(error.message)) return { state: 'turned away', error };
      if (/^NOPERM .*command/.test(error.message)) connection.stop(error);
      return { state: /syntax error/.test(error.message) ? 'unknown' : 'failed' };
    }
  }
}

function missOf({ state, token, 'lease-ms': ms }) {
  if (state === 'unknown') return { ms: LEASE_MS }; // A node of an older version serves the key, and has counted the read.
  if (state !== 'granted' && state !== 'refresh') return { token: UNCOUNTED, ms: LEASE_MS };
  return { token: Number(token) === 0 ? undefined : String(token), ms: Number(ms), isRefresh: state === 'refresh' };
}
