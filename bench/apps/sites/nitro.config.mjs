// Builds nitro_site.mjs. The hook cannot find a library inside a bundle, so ioredis stays outside.

export default {
  builder: 'rolldown',
  preset: 'node-server',
  deps: { install: false },
  output: { dir: 'nitro' },
  routes: { '/**': './nitro_site.mjs' },
  cache: { driver: 'kv' },
  traceDeps: ['ioredis', 'mysql2'],
};
