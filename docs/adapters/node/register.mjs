// Stampede protection for an unchanged application: NODE_OPTIONS='--import corral-cached/register'
//
// The libraries are CommonJS modules. Even if an ES module imports them, they load their own files with require().

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Hook } from 'require-in-the-middle';
import { warnOnce } from './hook/connection.mjs';
import * as ioredis from './hook/ioredis.mjs';
import * as nodeRedis from './hook/node-redis.mjs';

// The hook relies on internals of the libraries, and even minor versions have changed them.
const LIBRARIES = {
  ioredis: { versions: /^(5|6\.[0-2])\./, files: ioredis.files },
  iovalkey: { versions: /^0\.[34]\./, files: ioredis.files },
  '@redis/client': { versions: /^(5\.[1-9]\d*|6\.[0-4])\./, files: nodeRedis.files },
};

// A process may have loaded another copy of this package.
const REGISTERED = Symbol.for('corral-cached/register');

function patch(exports, path, directory) {
  const [, library, file] = path.replaceAll('\\', '/').match(/^((?:@[^/]+\/)?[^/]+)\/?(.*)/);
  const { versions, files } = LIBRARIES[library];
  if (!Object.hasOwn(files, file)) return exports;
  const require = createRequire(join(directory, 'package.json'));
  const { version } = require('./package.json');
  if (versions.test(version)) files[file](exports, require);
  else warnOnce(`${library} ${version} gets no stampede protection, because the hook does not know this version`);
  return exports;
}

globalThis[REGISTERED] ??= new Hook(Object.keys(LIBRARIES), { internals: true }, patch);
