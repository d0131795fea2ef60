// Keeps pages, routes and results of fetch() in Corral. In next.config.mjs:
//
//   cacheHandler: import.meta.resolve('./cache-handler.mjs').replace('file://', ''),
//   cacheMaxMemorySize: 0, // no second cache in each process

import { drop, read, write } from './tagged-cache.mjs';

export default class CacheHandler {
  // Routes that fetch the same URL share an entry, even if they give it different tags. So the reader's tags count, too.
  async get(key, { tags = [], softTags = [] } = {}) {
    return (await read(key, [...tags, ...softTags])) ?? null;
  }

  async set(key, value, { tags = [], cacheControl } = {}) {
    const own = value?.headers?.['x-next-cache-tags']?.split(',') ?? value?.tags ?? [];
    await write(key, { value, cacheControl, lastModified: Date.now() }, [...tags, ...own], cacheControl?.expire);
  }

  async revalidateTag(tags) {
    await drop([tags].flat());
  }

  resetRequestCache() {}
}
