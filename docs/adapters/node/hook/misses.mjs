// The misses that the application has got, and for which it has not stored a value yet.
//
// They are those of the whole process, because a pool may send the value over another connection. A name is the database and
// the key.

const NAMES_MAX = 20000; // If a name is forgotten, its value has no token, and the server judges it like any other.

/** The token of a miss that the server could not count. It refuses such a value. */
export const UNCOUNTED = '0';

/** The oldest miss comes first. */
const misses = new Map();

function find(name) {
  const miss = misses.get(name);
  if (miss === undefined || performance.now() < miss.until) return miss;
  misses.delete(name);
  return undefined;
}

function forgetOld() {
  for (const oldest of misses.keys()) {
    if (find(oldest) !== undefined && misses.size <= NAMES_MAX) return;
    misses.delete(oldest);
  }
}

export function hasMisses() {
  if (misses.size > 0) forgetOld();
  return misses.size > 0;
}

/** `token` is undefined if there is no lease. With two misses, a value may belong to either, so it gets no token. */
export function addMiss(name, { token, ms, isRefresh }) {
  const before = find(name);
  const until = performance.now() + ms;
  misses.delete(name);
  misses.set(name, {
    count: (before?.count ?? 0) + 1,
    token: before === undefined ? token : undefined,
    uncountedUntil: token === UNCOUNTED ? until : before?.uncountedUntil ?? 0,
    until,
    isRefresh,
  });
  forgetOld();
}

/** Call this when a value is stored. Returns { token } if it may answer a miss, and otherwise undefined. */
export function answerMiss(name) {
  const miss = find(name);
  if (miss === undefined) return undefined;
  miss.isRefresh = false;
  if (--miss.count === 0) misses.delete(name);
  return { token: performance.now() < miss.uncountedUntil ? UNCOUNTED : miss.token };
}

/** Call this when the key is changed in another way. The next read must see the change. */
export function endRefresh(name) {
  const miss = find(name);
  if (miss !== undefined) miss.isRefresh = false;
}

export function isMissed(name) {
  return find(name) !== undefined;
}

/** Returns true if the key has a value, but the application has got a miss so that it loads a newer one. */
export function isRefreshed(name) {
  return find(name)?.isRefresh === true;
}
