/** The part of an ioredis client that cached() uses. */
export interface Client {
  options?: { keyPrefix?: string | undefined };
  call(command: string, ...args: (string | number)[]): Promise<unknown>;
  get(key: string): Promise<string | null>;
  set(key: string, value: string, unit: 'EX', seconds: number): Promise<unknown>;
}

/**
 * Returns the value of `key`. If it is missing, one caller of all processes runs `load`, and stores the result for
 * `seconds`. Returns null only if the key is cached as absent, for example by `SETLEASE ... NEGATIVE`.
 */
export function cached(
  redis: Client,
  key: string,
  seconds: number,
  load: () => string | PromiseLike<string>,
): Promise<string | null>;
