// What the hook knows about one connection, whatever its library is. It sees each command before it is sent.
//
// A library provides a driver:
//   send(words, onReply, onError)  sends a command of the hook itself
//   isReady(), isOpen()            the client is connected; the application has not closed it
//   epoch()                        differs after each reconnect
//   database()                     the number of the selected database
//   isReply(error)                 the error comes from the server

import { lockDelivery } from './calls.mjs';
import { Fill, withToken } from './fill.mjs';
import { UNCOUNTED, answerMiss, endRefresh, hasMisses } from './misses.mjs';
import { bytesOf, rulesOf } from './patterns.mjs';
import { Read } from './read.mjs';

const RULES_MS = 1000;
const PAUSE_MS = 10000;
const RETRY_MS = 60000; // Some proxies close the connection when they get an unknown command.

/** Of all reads so far. A longer argument is a value, and need not be converted. */
let longestKey = 0;

const kinds = (kind, commands) => commands.split(' ').map((command) => [command, kind]);
/** Other commands count as writes of each of their arguments. A command of the kind `occupies` leaves no room for a poll. */
const KINDS = new Map([
  ...kinds('reads', 'get getex mget'),
  ...kinds('looks', 'exists getlease getrange info memory object ping pttl publish setlease strlen touch ttl type unwatch watch'),
  ...kinds('stores', 'psetex set setex setnx'),
  ...kinds('may store', 'eval evalsha fcall mset msetex msetnx'),
  ...kinds('removes', 'del expire expireat getdel invalidate persist pexpire pexpireat tag unlink'),
  ...kinds('occupies', 'blmove blmovem blmpop blpop brpop brpoplpush bzmove bzmpop bzpopmax bzpopmin'),
  ...kinds('occupies', 'monitor psubscribe quit reset select ssubscribe subscribe wait waitaof'),
  ...kinds('may block', 'xread xreadgroup'),
  ...kinds('changes all', 'flushall flushdb swapdb'),
]);

function kindOf(command, args) {
  const kind = KINDS.get(command);
  if (kind !== 'may block') return kind;
  return args.some((word) => /^block$/i.test(word)) ? 'occupies' : 'looks';
}

export const isRead = (command) => KINDS.get(command) === 'reads';

const warnings = new Set();

export function warnOnce(text) {
  if (!warnings.has(text)) process.emitWarning(text, 'corral-cached');
  warnings.add(text);
}

export class Connection {
  #patterns = '';
  #matcher = null; // null: the server has never sent its rules, or has refused to
  #pollingEpoch; // the server has polling on for this connection
  #refusedEpoch;
  #askingEpoch = null; // a request for the rules has no reply yet
  #wantsPause = false;
  #isPaused = false; // the server treats new reads like those of any other client
  #askAt = 0;
  #multiEpoch; // a transaction is open
  #isPrefixed = false; // the last command concerns the next one, so nothing may come between them
  #pending = new Map(); // from a key to its unfinished reads and fills

  constructor(driver) {
    this.driver = driver;
  }

  get isPolling() {
    return this.#pollingEpoch === this.driver.epoch();
  }

  get isInMulti() {
    return this.#multiEpoch !== undefined && this.#multiEpoch === this.driver.epoch();
  }

  get canSend() {
    return this.driver.isReady() && !this.isInMulti && !this.#isPrefixed;
  }

  get hasPending() {
    return this.#pending.size > 0;
  }

  /** A library may drop the requests of a closed connection without an error. */
  get #isAsking() {
    return this.#askingEpoch === this.driver.epoch();
  }

  protects(key, database = this.driver.database()) {
    return this.#matcher?.(key, database) === true;
  }

  /** Call this before a read is sent. If the rules may be outdated, this sends a request in front of it, and does not wait. */
  updateRules() {
    const isNew = this.#matcher !== null && !this.isPolling;
    if (this.#isAsking || this.isInMulti || this.#isPrefixed || this.#refusedEpoch === this.driver.epoch()) return;
    if (this.#wantsPause) this.#pause();
    if ((!isNew || this.#isPaused) && performance.now() < this.#askAt) return;
    const epoch = this.driver.epoch();
    this.#askingEpoch = epoch;
    this.#isPaused = false;
    this.driver.send(['CLIENT', 'POLLING', 'ON'], (reply) => this.#takeRules(reply), (error) => this.#lackRules(error, epoch));
  }

  /**
   * Call this if a later command has kept a read from reporting its miss, so that its value will be refused. The application
   * may always send these commands together, and would never fill the key.
   */
  pauseSoon() {
    this.#wantsPause = !this.#isPaused;
  }

  #pause() {
    this.driver.send(['CLIENT', 'POLLING', 'OFF'], () => {}, () => {});
    this.#wantsPause = false;
    this.#isPaused = true;
    this.#askAt = performance.now() + PAUSE_MS;
  }

  #takeRules(patterns) {
    if (!Array.isArray(patterns)) {
      this.#refuse(new Error('unknown reply'));
      return;
    }
    if (this.#matcher === null || patterns.join(';') !== this.#patterns) this.#matcher = rulesOf(patterns);
    this.#patterns = patterns.join(';');
    this.#pollingEpoch = this.driver.epoch();
    this.#askingEpoch = null;
    this.#askAt = performance.now() + RULES_MS;
  }

  #lackRules(error, epoch) {
    if (this.driver.isReply(error) && !this.isPolling && !/^(BUSY|LOADING|NOAUTH|TRYAGAIN|CLUSTERDOWN)/.test(error.message)) {
      this.#refuse(error);
      return;
    }
    // After a timeout, the server may have turned polling on, so the next read asks again.
    const hasClosed = !this.driver.isReady() || this.driver.epoch() !== epoch;
    this.#askingEpoch = null;
    this.#askAt = hasClosed && this.#matcher === null ? performance.now() + RETRY_MS : 0;
  }

  /** A later connection may reach an upgraded server. */
  #refuse(error) {
    this.#matcher = null;
    this.#pollingEpoch = undefined;
    this.#refusedEpoch = this.driver.epoch();
    this.#askingEpoch = null;
    this.#askAt = performance.now() + RETRY_MS;
    warnOnce(/^NOPERM/.test(error.message)
      ? 'the hook changes nothing, because the user lacks one of the rights +client|polling +getlease'
      : 'the hook changes nothing, because the server is not Corral 0.5 or newer');
  }

  /** Lets the server treat this connection like any other again. */
  stop(error) {
    if (!this.isPolling || !this.canSend) return;
    this.driver.send(['CLIENT', 'POLLING', 'OFF'], () => {}, () => {});
    this.#refuse(error);
  }

  request(words) {
    this.updateRules();
    return new Promise((resolve, reject) => { this.driver.send(words, resolve, reject); });
  }

  /**
   * Call this for each command of the application, in the order in which they are sent. `command` is in lower case. Returns
   * undefined, or an object with one of these:
   *   read     the Read that must get the reply
   *   words    what to send instead. If there is also a `fill`, it must get the error, and must be ended
   *   deliver  a function that must get the reply, and that returns a promise of it
   * Without `canRetry`, the words are only changed if the value must be refused.
   */
  see(command, args, call, canRetry) {
    if (isNitroDelete(command, args) && this.protects(bytesOf(args[0]))) {
      this.#seeWrite(bytesOf(args[0]), 'removes', call);
      return { words: ['set', ...args, 'PXAT', '1'] };
    }
    const kind = kindOf(command, args);
    this.#follow(command, args, kind);
    if (kind === 'reads') return this.isInMulti || args.length === 0 ? undefined : this.#beginRead(command, args, call);
    if (kind === 'looks' || kind === 'occupies' || !(this.hasPending || hasMisses())) return undefined;
    for (const key of kind === 'stores' ? args.slice(0, 1) : args) {
      if (!(key?.length > longestKey)) this.#seeWrite(bytesOf(key), kind, call);
    }
    if (!call.fills?.size) return { deliver: lockDelivery(command, args, call) };
    const [{ token }] = call.fills.values();
    const isWanted = token === UNCOUNTED || (token !== undefined && canRetry && !this.isInMulti);
    const key = bytesOf(args[0]);
    const words = isWanted && this.protects(key) ? withToken(command, args, token) : undefined;
    return { words, fill: words && canRetry ? this.#remember(new Fill(this, key)) : undefined };
  }

  #follow(command, args, kind) {
    this.#isPrefixed = command === 'asking' || (command === 'client' && /^caching$/i.test(args[0]));
    if (command === 'multi') this.#multiEpoch = this.driver.epoch();
    if (command === 'exec' || command === 'discard' || command === 'reset') this.#multiEpoch = undefined;
    if (command === 'reset') this.#pollingEpoch = undefined;
    if (kind !== 'occupies' && kind !== 'changes all') return;
    for (const request of this.#pending.values().flatMap((requests) => requests)) {
      request.isOvertaken = true;
      request.isCutOff ||= kind === 'occupies';
    }
  }

  #beginRead(command, args, call) {
    if (this.#isPaused || (this.#matcher === null && !this.#isAsking)) return undefined;
    if (!this.#isAsking && !(command === 'mget' ? args : [args[0]]).some((key) => this.protects(bytesOf(key)))) return undefined;
    return { read: this.#remember(new Read(this, command, args, call)) };
  }

  #remember(request) {
    for (const key of request.keys) {
      longestKey = Math.max(longestKey, key.length);
      this.#pending.getOrInsertComputed(key, () => new Set()).add(request);
    }
    return request;
  }

  forget(request) {
    for (const key of request.keys) {
      const requests = this.#pending.get(key);
      if (requests?.delete(request) && requests.size === 0) this.#pending.delete(key);
    }
  }

  /** A waiting read may get the value of a fill, or miss a protected key. It must not see any other later write. */
  #seeWrite(key, kind, call) {
    const name = `${this.driver.database()} ${key}`;
    const mayAnswer = this.#matcher === null ? this.#refusedEpoch === undefined : this.protects(key);
    if (mayAnswer && kind?.includes('store') && !call.fills?.has(name)) { // a library may send the same call again
      const miss = answerMiss(name);
      if (miss !== undefined) (call.fills ??= new Map()).set(name, miss);
    }
    if (kind !== 'removes') endRefresh(name);
    const fills = (read) => call.fills?.has(name) && call.tick !== read.call.tick && call.group !== read.call.group;
    for (const request of this.#pending.get(key) ?? []) {
      const maySee = request instanceof Read && this.protects(key) && (kind === 'removes' || fills(request));
      if (!maySee) request.isOvertaken = true;
    }
  }
}

/** Nitro invalidates an entry by storing "null", which it reads as a miss. With a time in the past, the SET deletes the key. */
function isNitroDelete(command, args) {
  return command === 'set' && args.length === 2 && args[1] === 'null' && /nitro.*\.json$/.test(args[0]);
}
