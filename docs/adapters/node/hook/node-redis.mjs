// Hooks into node-redis. Its pools, cluster clients and Sentinel clients send all commands with a RedisClient, too.

import { newCall } from './calls.mjs';
import { Connection, isRead } from './connection.mjs';

const states = new WeakMap();

/** Set while a task of hookLender() begins. `promise` is that of its last command. A read that polls calls onWait(). */
let lentTask = null;

export const files = {
  'dist/lib/client/index.js': (exports, require) => hookClient(exports.default.prototype, require('./dist/lib/errors.js')),
  'dist/lib/client/pool.js': (exports) => hookLender(exports.RedisClientPool.prototype, 'execute'),
  'dist/lib/sentinel/index.js': (exports) => hookLender(exports.default.prototype, '_execute'),
};

const nameOf = (words) => String(words[0]).toLowerCase();

function hookClient(prototype, { ErrorReply }) {
  const { sendCommand, _executeCommand: executeCommand, _executePipeline: executePipeline } = prototype;
  const { _executeMulti: executeMulti, _insertSocket: insertSocket } = prototype;

  /** `client` may be a proxy with other options, such as the result of withTypeMapping(). */
  function stateOf({ _self: client }) {
    if (states.has(client)) return states.get(client);
    const options = { typeMapping: {}, abortSignal: undefined, asap: false };
    const state = { database: Number(client.options?.database ?? 0), sockets: 0 };
    state.connection = new Connection({
      send: (words, onReply, onError) => sendCommand.call(client, words, options).then(onReply, onError),
      isReady: () => client.isReady,
      isOpen: () => client.isOpen,
      epoch: () => state.sockets * 2 ** 32 + client.socketEpoch,
      database: () => state.database,
      isReply: (error) => error instanceof ErrorReply,
    });
    states.set(client, state);
    return state;
  }

  function see(state, words, call, canRetry) {
    const name = nameOf(words);
    const result = state.connection.see(name, words.slice(1), call, canRetry) ?? {};
    if (name === 'select') state.database = Number(words[1]);
    return result;
  }

  prototype.sendCommand = function (words, options) {
    if (!Array.isArray(words) || !this._self.isOpen) return sendCommand.call(this, words, options);
    const state = stateOf(this);
    const { connection } = state;
    const task = lentTask;
    if (isRead(nameOf(words)) && (this._self.isReady || !this._self.options?.disableOfflineQueue)) connection.updateRules();
    const { read, words: changed, fill, deliver } = see(state, words, newCall(), true);
    const sendOriginal = () => sendCommand.call(this, words, options);
    let promise = sendCommand.call(this, changed ?? words, options);

    if (read) {
      promise = promise.then((reply) => {
        const better = read.finish(reply, sendOriginal, true);
        if (better !== undefined) task?.onWait();
        return better ?? reply;
      }, (error) => endAll([read], error));
    } else if (fill) {
      promise = promise.then((reply) => {
        fill.end();
        return reply;
      }, (error) => {
        fill.end();
        return fill.recover(error, sendOriginal) ?? Promise.reject(error);
      });
    } else if (deliver || connection.hasPending) { // the replies of hits also take one more step, and must not be overtaken
      promise = promise.then(deliver);
    }
    if (task) task.promise = promise;
    return promise;
  };

  // When a stopping node sends the client to another one, it gets a new socket, which counts its epochs from the start.
  prototype._insertSocket = function (...args) {
    stateOf(this).sockets++;
    return insertSocket.apply(this, args);
  };

  prototype._executeCommand = function (...args) {
    const promise = executeCommand.apply(this, args);
    if (lentTask) lentTask.promise = promise;
    return promise;
  };

  /** The library reports only the first error of several commands, so none of them can be sent again. */
  function seeAll(state, commands) {
    const group = {};
    const results = commands.map(({ args }) => see(state, args, newCall(group), false));
    const changed = commands.map((command, i) => (results[i].words ? { ...command, args: results[i].words } : command));
    return { changed, reads: results.map(({ read }) => read) };
  }

  prototype._executePipeline = function (commands, ...rest) {
    if (!this._self.isOpen) return executePipeline.call(this, commands, ...rest);
    const state = stateOf(this);
    if (commands.some(({ args }) => isRead(nameOf(args)))) state.connection.updateRules();
    const { changed, reads } = seeAll(state, commands);
    const promise = executePipeline.call(this, changed, ...rest);
    if (!reads.some(Boolean)) return promise;
    const finish = (reply, i) => reads[i]?.finish(reply, () => sendCommand.call(this, commands[i].args), false) ?? reply;
    return promise.then((replies) => Promise.all(replies.map(finish)), (error) => endAll(reads, error));
  };

  prototype._executeMulti = function (commands, ...rest) {
    if (!this._self.isOpen) return executeMulti.call(this, commands, ...rest);
    const { changed } = seeAll(stateOf(this), [{ args: ['MULTI'] }, ...commands, { args: ['EXEC'] }]);
    return executeMulti.call(this, changed.slice(1, -1), ...rest);
  };
}

function endAll(reads, error) {
  reads.forEach((read) => read?.end());
  throw error;
}

/**
 * Pools and Sentinel clients lend a client to a task, which is the last argument of this method. A read that polls gives its
 * client back, because other commands may need it. The application's own tasks keep their client until they end.
 */
function hookLender(prototype, method) {
  const execute = prototype[method];

  prototype[method] = function (...args) {
    const task = args.pop();
    let result;
    return execute.call(this, ...args, (client) => {
      const { promise: waits, resolve: onWait } = Promise.withResolvers();
      const current = (lentTask = { onWait, promise: null });
      try {
        result = task(client);
        return result && result === current.promise ? Promise.race([result, waits]) : result;
      } finally {
        lentTask = null;
      }
    }).then(() => result);
  };
}
