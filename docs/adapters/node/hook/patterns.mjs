// Compares keys with the patterns of the rules. Like the server, it compares bytes, and not characters.

/** Returns a key as a string with one character for each byte. */
export function bytesOf(key) {
  if (typeof key !== 'string') return Buffer.isBuffer(key) ? key.toString('latin1') : String(key);
  return Buffer.byteLength(key) === key.length ? key : Buffer.from(key).toString('latin1');
}

function setOf(negation, members) {
  const ranges = members.replace(/\\([^])|([^])-([^])|([^])/g, (_, escaped, from, to, single) => (
    from === undefined ? RegExp.escape(escaped ?? single) : [from, to].sort().map(RegExp.escape).join('-')));
  return `[${negation}${ranges}]`;
}

/** Returns a regular expression for each part between the stars. */
function partsOf(pattern) {
  const parts = [''];
  for (const [token, escaped, negation, members] of pattern.matchAll(/\\([^])|\[(\^?)((?:\\[^]|[^\]]-[^]|[^\]])*)\]?|[^]/g)) {
    if (token === '*') parts.push('');
    else if (members !== undefined) parts.push(parts.pop() + setOf(negation, members));
    else parts.push(parts.pop() + (token === '?' ? '[^]' : RegExp.escape(escaped ?? token)));
  }
  return parts;
}

/**
 * Returns a regular expression for the keys that match one of the patterns. A part between two stars takes its first match,
 * and a lookahead is never tried again. Otherwise, a long key could block the process.
 */
export function matcherOf(patterns) {
  let groups = 0;
  const sources = patterns.map(bytesOf).map(partsOf).map(([first, ...rest]) => {
    const last = rest.length > 0 ? `[^]*${rest.pop()}` : '';
    return `^${first}${rest.map((part) => `(?=([^]*?${part}))\\${++groups}`).join('')}${last}$`;
  });
  return new RegExp(sources.join('|') || '[]');
}

/** Returns a function that says whether a key has a rule. A rule for one database has a name like "db:1 page:*". */
export function rulesOf(names) {
  const rules = names.map((name) => name.match(/^(?:db:(?<database>\d+) )?(?<pattern>[^]*)/).groups);
  const rulesIn = (number) => rules.filter(({ database = number }) => Number(database) === number);
  const matchers = new Map();
  const newMatcher = (number) => matcherOf(rulesIn(number).map(({ pattern }) => pattern));
  return (key, database) => matchers.getOrInsertComputed(database, newMatcher).test(key);
}
