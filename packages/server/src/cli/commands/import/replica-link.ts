/** Receives the writes of a Redis as a replica does, and resumes after a broken connection. */
import { setTimeout } from 'node:timers/promises';
import type { Bytes } from '@cashe/codec';
import { errorText } from '../../../calls.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { dial, loginOf, nameOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';
import { NOT_RESP, ReplicaConnection } from './replica-connection.js';

const ACK_EVERY_MS = 1000;
const RETRY_MS = 200;

interface LinkOptions {
  readonly url: RedisUrl;
  readonly ca: Buffer | undefined;
  /** How long to try to connect again. */
  readonly timeoutMs: number;
  /** Is called once for each command, in order. The link waits for a returned promise. */
  readonly onCommand: (args: readonly Bytes[], offset: number) => Promise<void> | undefined;
}

export class ReplicaLink {
  /** Why the link has ended. */
  failure: unknown;
  readonly #options: LinkOptions;
  #id = '?';
  /** The replication offset up to which commands have been passed on. */
  #offset = -1;
  #hasSnapshot = false;
  #connection: ReplicaConnection | undefined;
  #isClosed = false;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Every write that the source runs after this has resolved reaches `onCommand`. */
  async start(): Promise<void> {
    const connection = await this.#connect().catch((error: unknown) => {
      throw this.#explained(error);
    });
    this.#follow(connection).catch((error: unknown) => {
      this.failure = this.#explained(error);
      this.close();
    });
  }

  hasReached(offset: number): boolean {
    return this.#hasSnapshot && this.#offset >= offset;
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  async #connect(): Promise<ReplicaConnection> {
    const { url, ca } = this.#options;
    this.#connection?.close();
    const connection = new ReplicaConnection(dial(url, ca));
    this.#connection = connection;
    if ((await connection.call(loginOf(url))).startsWith('-')) {
      throw new CommandError(exitCodes.refused, `${nameOf(url)} rejected the login`);
    }
    await connection.call(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']);
    // Without a version, Valkey 9 cannot send a snapshot with field TTLs. Redis rejects the option.
    await connection.call(['REPLCONF', 'version', '9.0.0']);
    const isFirst = this.#id === '?';
    const reply = await connection.call([
      'PSYNC',
      this.#id,
      isFirst ? '-1' : `${this.#offset + 1}`,
    ]);
    const [status, id = this.#id, offset] = reply.split(' ');
    if (isFirst && reply.startsWith('+') && !/^\+FULLRESYNC \w+ \d+$/.test(reply))
      throw new Error(NOT_RESP);
    if (status === '+FULLRESYNC' && isFirst) this.#offset = Number(offset);
    else if (status === '+FULLRESYNC') {
      throw new CommandError(
        exitCodes.unavailable,
        `${nameOf(url)} no longer has the writes since the connection broke; raise its ` +
          'repl-backlog-size',
      );
    } else if (/^-(LOADING|NOMASTERLINK)/.test(reply)) throw new Error(reply.slice(1));
    else if (status !== '+CONTINUE') {
      throw new CommandError(
        exitCodes.refused,
        `${nameOf(url)} does not allow replication (${reply.slice(1, 100)}); allow PSYNC and ` +
          'REPLCONF, or stop the writers and import without --follow',
      );
    }
    this.#id = id;
    return connection;
  }

  async #follow(first: ReplicaConnection): Promise<void> {
    // The keys are read with commands, so the snapshot is only the price of the stream after it.
    await first.skipSnapshot();
    this.#hasSnapshot = true;
    for (let connection = first; !this.#isClosed; connection = await this.#reconnect()) {
      await this.#receive(connection);
    }
  }

  /** Resolves when the connection breaks. */
  async #receive(connection: ReplicaConnection): Promise<void> {
    const acknowledge = (): void => connection.send(['REPLCONF', 'ACK', String(this.#offset)]);
    const timer = setInterval(acknowledge, ACK_EVERY_MS);
    acknowledge();
    try {
      for (;;) {
        const command = await connection.command().catch((error: unknown) => {
          // After a new connection, the same bytes would arrive again.
          if (errorText(error) === NOT_RESP) throw error;
          return undefined;
        });
        if (command === undefined) return;
        await this.#options.onCommand(command.args, this.#offset);
        this.#offset += command.bytes;
        if (/^replconf$/i.test(command.args[0] ?? '')) acknowledge();
      }
    } finally {
      clearInterval(timer);
    }
  }

  async #reconnect(): Promise<ReplicaConnection> {
    const deadlineMs = performance.now() + this.#options.timeoutMs;
    for (;;) {
      await setTimeout(RETRY_MS);
      if (this.#isClosed) throw new Error('the connection was closed');
      try {
        return await this.#connect();
      } catch (error) {
        if (error instanceof CommandError || performance.now() > deadlineMs) throw error;
      }
    }
  }

  #explained(error: unknown): CommandError {
    if (error instanceof CommandError) return error;
    return new CommandError(
      exitCodes.unavailable,
      `${nameOf(this.#options.url)}: ${errorText(error)}`,
    );
  }
}

/** Finds the replication offset in the reply to INFO. */
export function offsetIn(info: Bytes): number | undefined {
  const [, digits] = /^master_repl_offset:(\d+)/m.exec(info) ?? [];
  return digits === undefined ? undefined : Number(digits);
}
