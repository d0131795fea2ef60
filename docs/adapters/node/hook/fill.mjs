// A SET, SETEX or PSETEX that follows a miss, and is sent with its token.

export class Fill {
  /** Its client has sent a later command that may change the key, so it must not be repeated. */
  isOvertaken = false;

  constructor(connection, key) {
    this.connection = connection;
    this.keys = [key];
  }

  end() {
    this.connection.forget(this);
  }

  /**
   * A node of 0.4 knows no tokens, and a user may have the right to SETEX, but not to SET. After such an error, this returns a
   * promise of the reply to the original command, and otherwise undefined. Null is the server's reply to a refused value, too.
   */
  recover(error, sendOriginal) {
    if (!/^(ERR syntax error|NOPERM)/.test(error.message)) return undefined;
    if (this.isOvertaken) return Promise.resolve(null);
    return this.connection.canSend ? sendOriginal() : undefined;
  }
}

/** Returns undefined if the command has no room for a token. */
export function withToken(command, [key, ...rest], token) {
  const hasTags = () => rest.slice(1).some((word) => /^tags?$/i.test(word));
  if (command === 'set' && rest.length > 0 && !hasTags()) return ['set', key, ...rest, 'LEASE', token];
  if (!/^p?setex$/.test(command) || rest.length !== 2 || !/^[1-9]\d{0,11}$/.test(rest[0])) return undefined;
  return ['set', key, rest[1], command === 'setex' ? 'EX' : 'PX', rest[0], 'LEASE', token];
}
