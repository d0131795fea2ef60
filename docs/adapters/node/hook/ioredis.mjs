// Hooks into ioredis and iovalkey. Their cluster and Sentinel clients send all commands with Redis.prototype.sendCommand(), too.

import { newCall } from './calls.mjs';
import { Connection, isRead } from './connection.mjs';

const CALL = Symbol('call');
const CONNECTION = Symbol('connection');
const IS_OURS = Symbol('is ours');
const PIPELINE = Symbol('pipeline');
const UNDO = Symbol('undo');

export const files = {
  'built/Redis.js': (exports, require) => hookClient(exports.default.prototype, require('./built/Command.js').default),
  'built/Pipeline.js': (exports, require) => hookPipeline(exports.default.prototype, require('./built/autoPipelining.js')),
};

function hookPipeline(prototype, autoPipelining) {
  const { sendCommand, exec } = prototype;

  prototype.sendCommand = function (command, ...rest) {
    const pipeline = (this[PIPELINE] ??= { isAutomatic: Boolean(this[autoPipelining.kCallbacks]), commands: [] });
    command[CALL] ??= Object.assign(newCall(pipeline.isAutomatic ? {} : pipeline), { pipeline });
    pipeline.hasRead ||= isRead(command.name.toLowerCase());
    if (pipeline.isAutomatic) pipeline.commands.push(command);
    return sendCommand.call(this, command, ...rest);
  };

  // The commands of an automatic pipeline come from different callers, and the next pipeline waits for all of them. So the
  // pipeline gets each reply at once, and only the caller gets the promise of a better one.
  prototype.exec = function (...args) {
    const [callback] = args;
    if (!this[PIPELINE]?.isAutomatic || callback === undefined) return exec.apply(this, args);
    const improve = ([error, reply], i) => {
      const command = this[PIPELINE].commands[i];
      return error ? [error] : [null, command[CALL].better?.then((better) => command.transformReply(better)) ?? reply];
    };
    return exec.call(this, (error, results) => callback(error, results?.map(improve)));
  };
}

/** While ioredis moves to another node, it queues all commands as if it were offline. */
const isReady = (client) => client.status === 'ready' && client.stream.writable && !client.maintenanceManager?.isWritePaused();

function hookClient(prototype, Command) {
  const { sendCommand, handleReconnection } = prototype;

  function send(client, [name, ...args], options, onReply, onError) {
    const command = new Command(name.toLowerCase(), args, options);
    const { resolve, reject } = command;
    let isSettled = false; // after a timeout, the reply may still come
    const once = (settle, then) => (result) => {
      settle(result);
      if (!isSettled) then(result);
      isSettled = true;
    };
    command[IS_OURS] = true;
    command.promise.catch(() => {});
    command.resolve = once(resolve, (reply) => onReply(command.transformReply(reply)));
    command.reject = once(reject, onError);
    sendCommand.call(client, command)?.catch(() => {});
  }

  const connectionOf = (client) => (client[CONNECTION] ??= new Connection({
    send: (words, onReply, onError) => send(client, words, { replyEncoding: 'utf8' }, onReply, onError),
    isReady: () => isReady(client),
    isOpen: () => client.status !== 'end' && !client.manuallyClosing,
    epoch: () => client.stream,
    database: () => Number(client.condition.select),
    isReply: (error) => error.name === 'ReplyError',
  }));

  // The application's reconnectOnError() must not see that Redis refuses a command of the hook.
  prototype.handleReconnection = function (error, item) {
    return item.command[IS_OURS] ? item.command.reject(error) : handleReconnection.call(this, error, item);
  };

  prototype.sendCommand = function (command, stream, ...rest) {
    // The library sends commands again after a reconnect. Those of the hook may have caused it, or may be outdated.
    if (command[IS_OURS]) {
      command.reject(new Error('Connection is closed.'));
      return command.promise;
    }
    command[UNDO]?.();
    const call = (command[CALL] ??= newCall());
    const name = command.name.toLowerCase();
    // The offline queue passes through this function again when the client is ready. But these commands may bypass it.
    const isEarly = this.status === 'connect' && !stream && ['multi', 'exec', 'discard'].includes(name);
    if (!isReady(this) && !isEarly) return sendCommand.call(this, command, stream, ...rest);

    const connection = connectionOf(this);
    if (stream ? command.pipelineIndex === 0 && call.pipeline?.hasRead : isRead(name)) connection.updateRules();
    const { read, words, fill, deliver } = connection.see(name, command.args, call, true) ?? {};
    const sendRaw = (raw) => new Promise((resolve, reject) => { send(this, raw, {}, resolve, reject); });

    if (read) intercept(command, (reply) => read.finish(reply, () => sendRaw(read.words), !stream), () => read.end());
    else if (deliver) intercept(command, deliver, () => {});
    else if (words) replaceWords(command, words, fill, () => sendRaw([command.name, ...command.args]));
    return sendCommand.call(this, command, stream, ...rest);
  };
}

/** Sets the command's functions until it is answered or sent again. */
function override(command, functions, onUndo) {
  const { resolve, reject } = command;
  Object.assign(command, functions);
  command[UNDO] = () => {
    command[UNDO] = undefined;
    if (command.resolve === functions.resolve) Object.assign(command, { resolve, reject }); // a pipeline may have made new ones
    onUndo();
  };
}

/** improve() gets the reply, and may return a promise of a better one. Otherwise, or if there is no reply, end() is called. */
function intercept(command, improve, end) {
  const call = command[CALL];
  let better;
  call.better = undefined;
  override(command, {
    resolve(reply) {
      better = improve(reply);
      command[UNDO]();
      if (better === undefined) return command.resolve(reply);
      if (call.pipeline?.isAutomatic) {
        (call.better = better).catch(() => {});
        return command.resolve(reply);
      }
      clearTimeout(command._commandTimeoutTimer); // the server has answered in time
      delete command._commandTimeoutTimer;
      better.then((result) => { command.resolve(result); }, (error) => { command.reject(error); });
      return command.promise;
    },
    reject(error) {
      command[UNDO]();
      return command.reject(error);
    },
  }, () => better ?? end());
}

function replaceWords(command, [name, ...args], fill, sendOriginal) {
  const original = { name: command.name, args: command.args };
  override(command, {
    resolve(reply) {
      command[UNDO]();
      return command.resolve(reply);
    },
    reject(error) {
      command[UNDO]();
      const reply = fill?.recover(error, sendOriginal);
      if (reply === undefined) command.reject(error);
      else reply.then((result) => { command.resolve(result); }, (again) => { command.reject(again); });
    },
  }, () => {
    Object.assign(command, original);
    fill?.end();
  });
  Object.assign(command, { name, args });
}
