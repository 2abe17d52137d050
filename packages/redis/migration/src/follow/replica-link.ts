/** Receives the writes of a Redis as a replica does, and resumes after a broken connection. */
import { setTimeout } from 'node:timers/promises';
import type { Bytes } from '@cashe/codec';
import { CommandError, errorText, exitCodes } from '@cashe/codec/failures';
import { dial, loginOf, NotReady, nameOf, TRANSIENT_REPLY } from '../source/redis-source.js';
import type { RedisUrl } from '../source/redis-url.js';
import { NOT_RESP, ReplicaReader } from './replica-reader.js';

const ACK_EVERY_MS = 1000;
/**
 * Acknowledges offset 1, which keeps the connection alive but never equals a primary's offset, not
 * even before its first write. So FAILOVER never picks the import, and WAIT ignores it.
 */
const ACK = ['REPLCONF', 'ACK', '1'];
const RETRY_MS = 200;
const POLL_MS = 5;
/** How long `reach` waits for the next command, which the source has already run. */
const STALL_MS = 5000;
/** Each snapshot costs the source a fork, so an import that keeps falling behind gives up. */
const SNAPSHOTS_MAX = 5;
const SNAPSHOTS_WITHIN_MS = 600_000;

interface LinkOptions {
  readonly ca: Buffer | undefined;
  /** Whether Sentinels watch the source. */
  readonly isMonitored: () => boolean;
  /** Writes were skipped. All writes from now on reach `onCommand`. */
  readonly onGap: () => void;
  /** Is called once for each command, in order. The link waits for a returned promise. */
  readonly onCommand: (args: readonly Bytes[], offset: number) => Promise<void> | undefined;
}

export class ReplicaLink {
  /** The replication ID of the stream. */
  id = '?';
  readonly #options: LinkOptions;
  #url: RedisUrl;
  /** The replication offset up to which commands have been passed on. */
  #offset = -1;
  #isStreaming = false;
  /** Why there is no connection. Unless it is transient, the link has ended. */
  #problem: CommandError | undefined;
  #snapshotTimesMs: number[] = [];
  #connection: ReplicaReader | undefined;
  #isClosed = false;

  constructor(url: RedisUrl, options: LinkOptions) {
    this.#url = url;
    this.#options = options;
    void this.#run();
  }

  /**
   * Resolves once all commands before `offset` are processed. Rejects if the link has failed or
   * stalled.
   */
  async reach(offset: number): Promise<void> {
    let [last, movedAtMs] = [this.#offset, performance.now()];
    for (; ; await setTimeout(POLL_MS)) {
      if (this.#problem !== undefined) throw this.#problem;
      if (this.#isStreaming && this.#offset >= offset) return;
      if (!this.#isStreaming || this.#offset !== last)
        [last, movedAtMs] = [this.#offset, performance.now()];
      else if (performance.now() - movedAtMs > STALL_MS) {
        throw new NotReady(`${nameOf(this.#url)} has not passed on the latest writes`);
      }
    }
  }

  /** Acknowledges the true offset. */
  allowShutdown(): void {
    this.#connection?.send(ACK.with(2, String(this.#offset)));
  }

  /** Connects anew, to a server that may continue the stream. */
  moveTo(url: RedisUrl): void {
    this.#url = url;
    this.#isStreaming = false;
    this.#connection?.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  async #run(): Promise<void> {
    for (; !this.#isClosed; await setTimeout(RETRY_MS)) {
      const connection = new ReplicaReader(dial(this.#url, this.#options.ca));
      this.#connection = connection;
      try {
        await this.#follow(connection);
      } catch (error) {
        // After a new connection, the same bytes would arrive again.
        const exitCode = errorText(error) === NOT_RESP ? exitCodes.refused : exitCodes.unavailable;
        this.#problem =
          error instanceof CommandError
            ? error
            : new CommandError(exitCode, `${nameOf(this.#url)}: ${errorText(error)}`);
        if (this.#problem.exitCode !== exitCodes.unavailable) return;
      } finally {
        this.#isStreaming = false;
        connection.close();
      }
    }
  }

  async #follow(connection: ReplicaReader): Promise<never> {
    const reply = await this.#handshake(connection);
    const [status, id = this.id, offset] = reply.split(' ');
    this.#problem = undefined;
    const timer = setInterval(() => connection.send(ACK), ACK_EVERY_MS);
    try {
      if (status === '+FULLRESYNC') await this.#skipSnapshot(connection, Number(offset));
      this.id = id;
      this.#isStreaming = true;
      // After a diskless snapshot, Redis waits for this.
      connection.send(ACK);
      for (;;) {
        const { args, bytes } = await connection.command();
        await this.#options.onCommand(args, this.#offset);
        this.#offset += bytes;
      }
    } finally {
      clearInterval(timer);
    }
  }

  /** Resolves to the reply to PSYNC. */
  async #handshake(connection: ReplicaReader): Promise<Bytes> {
    const name = nameOf(this.#url);
    const checked = async (reply: Promise<Bytes>): Promise<Bytes> => {
      const text = (await reply).slice(1, 200);
      if (TRANSIENT_REPLY.test(text)) throw new NotReady(`${name} replied ${text}`);
      return reply;
    };
    if ((await checked(connection.call(loginOf(this.#url)))).startsWith('-')) {
      throw new CommandError(exitCodes.refused, `${name} rejected the login`);
    }
    await checked(connection.call(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']));
    // Without a version, Valkey 9 cannot send a snapshot with field TTLs. Redis rejects the option.
    await connection.call(['REPLCONF', 'version', '9.0.0']);
    // Sentinel records every replica with a valid port, 0 included, and never forgets it.
    if (this.#options.isMonitored()) await connection.call(['REPLCONF', 'listening-port', '-1']);
    const synced = connection.call([
      'PSYNC',
      this.id,
      this.id === '?' ? '-1' : `${this.#offset + 1}`,
    ]);
    // Redis starts a replica at offset 0, which is also the offset of a stream without writes.
    connection.send(ACK);
    const reply = await checked(synced);
    if (/^\+FULLRESYNC \w+ \d+$/.test(reply)) return reply;
    if (/^\+CONTINUE\b/.test(reply) && this.id !== '?') return reply;
    if (reply.startsWith('+')) throw new Error(NOT_RESP);
    throw new CommandError(
      exitCodes.refused,
      `${name} does not allow replication (${reply.slice(1, 100)}); allow PSYNC and ` +
        'REPLCONF, or stop the writers and import without --follow',
    );
  }

  /** Discards the snapshot that Redis sends before the stream. Keys are read with commands. */
  async #skipSnapshot(connection: ReplicaReader, offset: number): Promise<void> {
    const nowMs = performance.now();
    const recent = this.#snapshotTimesMs.filter((atMs) => nowMs - atMs < SNAPSHOTS_WITHIN_MS);
    this.#snapshotTimesMs = [...recent, nowMs];
    if (recent.length === SNAPSHOTS_MAX) {
      throw new CommandError(
        exitCodes.refused,
        `${nameOf(this.#url)} keeps dropping writes that the import has not received; raise its ` +
          'repl-backlog-size and the client-output-buffer-limit of replicas',
      );
    }
    [this.id, this.#offset] = ['?', offset];
    this.#options.onGap();
    const database = await connection.skipSnapshot();
    await this.#options.onCommand(['SELECT', String(database)], offset);
  }
}
