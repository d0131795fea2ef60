/** The part of an ioredis client that cached() uses. */
export interface Client {
  options?: { keyPrefix?: string | undefined };
  call(command: string, ...args: (string | number)[]): Promise<unknown>;
  get(key: string): Promise<string | null>;
  set(key: string, value: string, unit: 'EX', seconds: number): Promise<unknown>;
}

/** A client, pool, cluster or sentinel of node-redis. The arguments of sendCommand() differ between them. */
export interface NodeRedisClient {
  sendCommand(...args: never[]): Promise<unknown>;
}

/**
 * Returns the value of `key`. If it is missing, one caller of all processes runs `load`, and stores the result for
 * `seconds`. If `load` finds nothing, the key is cached as absent, and the result is null.
 */
export function cached(
  redis: Client | NodeRedisClient,
  key: string,
  seconds: number,
  load: () => string | null | undefined | PromiseLike<string | null | undefined>,
): Promise<string | null>;
