// The handlers of docs/adapters/nextjs. Next.js itself is too large for this test, so this sends what it sends.

process.env.CORRAL_URL = `redis://127.0.0.1:${process.env.REDIS_PORT}/4`;
process.env.CORRAL_TIMEOUT_MS = '60000'; // the machine may be busy
const { BINARY, eventually, life, same } = await import('./check.mjs');
const { default: CacheHandler } = await import('./cache-handler.mjs');
const { default: useCache } = await import('./use-cache-handler.mjs');

const pages = new CacheHandler({});
const html = async (key, softTags) => (await pages.get(key, { kind: 'APP_PAGE', softTags }))?.value.html;
const storeFetch = (key) => pages.set(key, { kind: 'FETCH', data: {} }, { fetchCache: true, tags: [] });
const hasFetch = async (key, path) => (await pages.get(key, { kind: 'FETCH', softTags: [path] })) !== null;
const redis = globalThis.corralConnection;

function page(html, ...tags) {
  const segments = new Map([['/_tree', BINARY]]);
  return { kind: 'APP_PAGE', html, rscData: BINARY, segmentData: segments, headers: { 'x-next-cache-tags': tags.join(',') } };
}

await life(
  async function tags() {
    const many = Array.from({ length: 70 }, (_, i) => `tag${i}`); // more than Corral keeps with a key
    await pages.set('/a', page('a', 'posts', 'post-a'), { cacheControl: { revalidate: 60, expire: 1000 } });
    await pages.set('/b', page('b', 'posts', 'post-b'), {});
    await pages.set('/many', page('many', ...many), {});
    const got = await pages.get('/a', { kind: 'APP_PAGE' });
    same('bytes', BINARY.equals(got.value.rscData) && BINARY.equals(got.value.segmentData.get('/_tree')), true);
    same('cacheControl', got.cacheControl, { revalidate: 60, expire: 1000 });
    await pages.revalidateTag('post-a');
    same('one page', [await html('/a'), await html('/b')], [undefined, 'b']);
    await pages.revalidateTag(['posts', 'nobody']);
    same('all pages', [await html('/b'), await html('/many')], [undefined, 'many']);
    await pages.revalidateTag('tag69');
    same('the last of many tags', await html('/many'), undefined);
  },
  async function paths() {
    await pages.set('load', { kind: 'FETCH', data: {}, revalidate: 60 }, { fetchCache: true, tags: ['rows'] });
    same('found', (await pages.get('load', { kind: 'FETCH', softTags: ['_N_T_/x'] })).value.kind, 'FETCH');
    await pages.revalidateTag('_N_T_/x');
    same('for its page', await pages.get('load', { kind: 'FETCH', softTags: ['_N_T_/x'] }), null);
    same('for another page', (await pages.get('load', { kind: 'FETCH', softTags: ['_N_T_/y'] })).value.kind, 'FETCH');
  },
  async function tagsOfTheReader() {
    const has = async (tag) => (await pages.get('url', { kind: 'FETCH', tags: [tag], softTags: [] })) !== null;
    await pages.set('url', { kind: 'FETCH', data: {}, revalidate: 60 }, { fetchCache: true, tags: ['menu'] });
    same('two routes share the entry', [await has('menu'), await has('product')], [true, true]);
    await pages.revalidateTag('product');
    same('dropped for the reader with that tag', [await has('menu'), await has('product')], [true, false]);
  },
  async function dropWhileFunctionRuns() {
    const entry = { tags: ['late'], stale: 0, timestamp: Date.now(), expire: 600, revalidate: 600 };
    await useCache.updateTags(['late']);
    await useCache.set('late', Promise.resolve({ ...entry, value: new Blob(['old']).stream() }));
    same('its result is old', await useCache.get('late', []), undefined);
  },
  async function functions() {
    const entry = { tags: ['rows'], stale: 0, timestamp: Date.now(), expire: 600, revalidate: 600 };
    const text = async () => {
      const found = await useCache.get('f', []);
      return found && new Response(found.value).text();
    };
    const stored = useCache.set('f', Promise.resolve({ ...entry, value: new Blob(['made']).stream() }));
    same('read while it is stored', await text(), 'made');
    await stored;
    same('read again', await text(), 'made');
    await useCache.updateTags(['rows']);
    same('dropped', await text(), undefined);
  },
  async function failedFunction() {
    const value = new ReadableStream({ start: (stream) => stream.error(new Error('no such row')) });
    await useCache.set('g', Promise.resolve({ tags: [], timestamp: Date.now(), expire: 600, revalidate: 600, value }));
    same('it leaves no entry', await useCache.get('g', []), undefined);
  },
  async function eviction() {
    await storeFetch('evict');
    await pages.revalidateTag('_N_T_/evict');
    const dropped = Date.now();
    await eventually('the next millisecond', () => Date.now() > dropped);
    await redis.del((await redis.keys('*')).filter((key) => key !== 'next:evict'));
    same('only the old entry is left', [await hasFetch('evict', '_N_T_/evict'), await hasFetch('evict', '_N_T_/evict')], [false, false]);
    await storeFetch('evict');
    same('a new entry counts', await hasFetch('evict', '_N_T_/evict'), true);
  },
  async function manyDrops() {
    await storeFetch('old');
    await pages.revalidateTag('_N_T_/old');
    const dropped = Date.now();
    await eventually('the next millisecond', () => Date.now() > dropped);
    await redis.zadd('next:drops', Array.from({ length: 50000 }, (_, i) => [dropped + 1, `path${i}`]).flat());
    await pages.revalidateTag('one more');
    same('the oldest drop is forgotten', await redis.zscore('next:drops', '_N_T_/old'), null);
    same('its entry stays dropped', await hasFetch('old', '_N_T_/old'), false);
    await eventually('the millisecond after it', () => Date.now() > dropped + 1);
    await storeFetch('old');
    same('a new entry counts', await hasFetch('old', '_N_T_/old'), true);
  },
  async function end() {
    redis.disconnect();
  },
);
