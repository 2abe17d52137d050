/** Runs Redis commands through `POST /v1/execute`. */
import { type Bytes, bytesOfText } from '../ui/bytes.js';
import { type Api, ApiError } from './client.js';

export const DATABASE_COUNT = 16;

export type Command = readonly (Bytes | number)[];

export type Reply =
  | (null | boolean | number | string)
  | readonly Reply[]
  | { readonly base64: string }
  | { readonly integer: string }
  | { readonly double: string }
  | { readonly map: readonly (readonly [Reply, Reply])[] }
  | { readonly error: { readonly code: string; readonly message: string } };

interface Options {
  readonly signal?: AbortSignal;
  /** A failure then does not warn that a change may have been applied. */
  readonly isRead?: boolean;
  readonly timeoutMs?: number;
  /** Doubles then come as `{ double }`, so that whole ones differ from integers. */
  readonly tagsDoubles?: boolean;
}

/** One of the numbered databases. An error reply rejects with an ApiError. */
export class Database {
  readonly index: number;
  readonly #api: Api;

  constructor(api: Api, index: number) {
    this.#api = api;
    this.index = index;
  }

  read(command: Command, signal?: AbortSignal): Promise<Reply> {
    return this.run(command, { isRead: true, ...(signal && { signal }) });
  }

  run(command: Command, options: Options = {}): Promise<Reply> {
    return this.#send({ args: command.map(argumentOf) }, options);
  }

  /** Replies null if a key of `watches`, which are from replies of WATCH, has changed. */
  transaction(
    commands: readonly Command[],
    watches: readonly Reply[],
    options: Options = {},
  ): Promise<Reply> {
    const transaction = commands.map((command) => command.map(argumentOf));
    return this.#send({ transaction, watches }, options);
  }

  async #send(request: object, options: Options): Promise<Reply> {
    const { signal, isRead = false, tagsDoubles, timeoutMs } = options;
    const body = { ...request, database: this.index, tag_doubles: tagsDoubles };
    const call = { method: 'POST', query: { timeout: timeoutMs }, body, signal, isRead } as const;
    return (await this.#api.json<{ reply: Reply }>('execute', call)).reply;
  }
}

function argumentOf(argument: Bytes | number): string | number | object {
  const isPlain = typeof argument === 'number' || /^[ -~]{0,256}$/.test(argument);
  return isPlain ? argument : { base64: btoa(argument) };
}

export function isList(reply: Reply | undefined): reply is readonly Reply[] {
  return Array.isArray(reply);
}

/** Throws if the reply is an error within a transaction. */
export function checked(reply: Reply): Reply {
  if (typeof reply !== 'object' || reply === null || !('error' in reply)) return reply;
  throw new ApiError('INVALID_ARGUMENT', reply.error.message);
}

export function itemsOf(reply: Reply = null): readonly Reply[] {
  return isList(checked(reply)) && isList(reply) ? reply : [];
}

/** Converts a string or a number. */
export function bytesOf(reply: Reply = null): Bytes {
  if (typeof reply !== 'object') return bytesOfText(String(reply));
  if (reply === null) return '';
  if ('base64' in reply) return atob(reply.base64);
  if ('integer' in reply) return reply.integer;
  return 'double' in reply ? reply.double : '';
}
