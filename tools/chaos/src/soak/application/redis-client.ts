/** ioredis with all nodes as sentinels, as docs/redis.md advises. */
import type { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { tlsFilesOf } from '@cashe/bench';
import type { Outcomes } from './ledger.js';
import type { ApplicationOptions } from './messages.js';

type Command = readonly [name: string, ...args: (string | number)[]];

/** The part of ioredis's API that is used. It is not a dependency, so its types are missing. */
interface Redis extends EventEmitter {
  call(...command: Command): Promise<unknown>;
  multi(commands: readonly Command[]): { exec(): Promise<[Error | null, unknown][]> };
}

export function loadLibrary<T>({ libraries }: ApplicationOptions, name: string): T {
  return createRequire(join(libraries, 'package.json'))(name);
}

export function redisOptionsOf({ redisPorts, certs }: ApplicationOptions): object {
  const { ca, cert, key } = tlsFilesOf(certs, 'client');
  const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  return {
    name: 'mymaster',
    sentinels: redisPorts.map((port) => ({ host: '127.0.0.1', port })),
    failoverDetector: true,
    sentinelCommandTimeout: 3000,
    tls,
    sentinelTLS: tls,
    enableTLSForSentinelMode: true,
  };
}

export class RedisClient implements Outcomes {
  readonly #redis: Redis;
  #closes = 0;

  constructor(options: ApplicationOptions) {
    const ioredis = loadLibrary<{ Redis: new (options: object) => Redis }>(options, 'ioredis');
    this.#redis = new ioredis.Redis(redisOptionsOf(options));
    this.#redis.on('error', () => undefined); // It reconnects, or else fails its commands.
    this.#redis.on('close', () => {
      this.#closes += 1;
    });
  }

  call(...command: Command): Promise<unknown> {
    return this.#redis.call(...command);
  }

  async multi(commands: readonly Command[]): Promise<void> {
    for (const [error] of await this.#redis.multi(commands).exec()) {
      if (error !== null) throw new Error(`a command of a transaction failed: ${error.message}`);
    }
  }

  isNotCommitted(error: unknown): boolean {
    return error instanceof Error && error.message.startsWith('TRYAGAIN ');
  }

  resends(): number {
    return this.#closes;
  }
}
