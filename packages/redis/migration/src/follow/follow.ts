/** `cashe import --follow`: runs rounds until a signal, and then proves that nothing is missing. */
import { setTimeout } from 'node:timers/promises';
import type { Copier, ImportSource, ServerCheck } from '../copier.js';
import { ImportedKeys } from '../imported-keys.js';
import type { Io } from '../ports.js';
import { addressOf } from '../source/connections.js';
import type { Layout } from '../source/layout.js';
import { LiveSource, type SourceOptions } from '../source/live-source.js';
import { dataBytesIn, infoOf } from '../source/redis-info.js';
import { isTransient, NotReady } from '../source/redis-source.js';
import { Verifier } from '../verify/verifier.js';
import { FailoverGuard } from './failover-guard.js';
import { JournalFiles, type SourceNames } from './journal-files.js';
import { Mirror } from './mirror.js';
import { IN_SYNC, QUIET_MS, statusLine } from './status-line.js';

/** A round takes at least this long, so that a hot key does not keep the source busy. */
const ROUND_MS = 100;
const RETRY_MS = 250;
const STATUS_MS = 50;
const COUNT_EVERY_MS = 1000;
/** How long the import waits for a source that replies, but is not ready. */
const NOT_READY_MS = 3_600_000;
/** How long it waits for any source after the signal. The application is down meanwhile. */
const STOPPING_MS = 15_000;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

interface FollowOptions extends SourceOptions {
  readonly verifiesAll: boolean;
  readonly prunes: boolean;
}

export class FollowImport implements ImportSource {
  readonly #options: FollowOptions;
  readonly #io: Io;
  readonly #source: LiveSource;
  /** The layout of the last round that confirmed how far the copy is complete. */
  #confirmed: Layout | undefined;
  #problem: string | undefined;
  #countedAtMs = Number.NEGATIVE_INFINITY;
  #stoppedAtMs = Number.POSITIVE_INFINITY;
  #isComparing = false;
  #printed = { kind: '', atMs: 0 };

  constructor(options: FollowOptions, io: Io) {
    this.#options = options;
    this.#io = io;
    this.#source = new LiveSource(options);
  }

  inspect(check: ServerCheck): Promise<void> {
    const { connections } = this.#source;
    return this.#retrying(async () => check(await connections.to(this.#options.url, 0)), true);
  }

  async copyTo(copier: Copier, clusterId = ''): Promise<void> {
    const { report } = copier;
    const first = await this.#retrying(() => this.#source.locate(), true);
    await this.inspect(async (redis) => copier.expect(dataBytesIn(await infoOf(redis)), 0));
    const scope = `${clusterId}-${this.#options.url.database ?? 'all'}`;
    const journal = new JournalFiles(scope, this.#namesOf(first), (line) =>
      this.#io.printError(line),
    );
    copier.imported = new ImportedKeys(journal);
    report.holdKeys();
    const verifier = new Verifier(this.#source, copier);
    const mirror = new Mirror(this.#source, copier, verifier, this.#options);
    const round = async (): Promise<void> => {
      const layout = await mirror
        .round()
        .finally(() => journal.recognize(this.#namesOf(this.#source.layout)));
      if (layout.doubt !== undefined) throw new NotReady(layout.doubt);
      [this.#confirmed, this.#problem] = [layout, undefined];
    };
    const lossCount = (): number =>
      report.lossCount + verifier.differenceCount + mirror.losses.size;
    const stop = (): void => {
      this.#stoppedAtMs = Math.min(this.#stoppedAtMs, performance.now());
    };
    const guard = new FailoverGuard(this.#source, (line) => this.#io.printError(line));
    let timer: NodeJS.Timeout | undefined;
    try {
      await this.#retrying(round);
      for (const signal of STOP_SIGNALS) process.once(signal, stop);
      report.endFirstCopy();
      this.#printNotes(verifier);
      timer = setInterval(() => this.#printStatus(mirror, lossCount()), STATUS_MS);
      this.#printStatus(mirror, lossCount());
      await this.#follow(round, mirror, verifier, () => report.lossCount > 0);
      if (!(await this.#finish(round, mirror, verifier))) {
        report.leftOut('the latest writes: the source is still being written to');
      }
    } finally {
      clearInterval(timer);
      for (const signal of STOP_SIGNALS) process.off(signal, stop);
      mirror.close();
      await guard.end();
    }
    for (const what of mirror.losses) report.leftOut(what);
    verifier.report();
    journal.finish();
  }

  close(): void {
    this.#source.connections.close();
  }

  get #confirmedAtMs(): number {
    return this.#confirmed?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  async #follow(
    round: () => Promise<void>,
    mirror: Mirror,
    verifier: Verifier,
    hasLosses: () => boolean,
  ): Promise<void> {
    let pauseMs = COUNT_EVERY_MS;
    while (this.#stoppedAtMs === Number.POSITIVE_INFINITY) {
      const startMs = performance.now();
      await this.#retrying(async () => {
        await round();
        const isQuiet = this.#confirmedAtMs - mirror.writtenAtMs >= QUIET_MS;
        const isDue = this.#countedAtMs < Math.max(mirror.writtenAtMs, startMs - pauseMs);
        if (!isQuiet || !isDue) return;
        const countingAtMs = performance.now();
        // Key counts reveal what the replication stream cannot, such as evictions in Cashe.
        if (!hasLosses() && verifier.differenceCount === 0) await verifier.compare('counts');
        this.#countedAtMs = performance.now();
        // Different counts lead to a scan, which must not keep the source busy.
        pauseMs = Math.max(COUNT_EVERY_MS, 10 * (this.#countedAtMs - countingAtMs));
      });
      await setTimeout(Math.max(0, startMs + ROUND_MS - performance.now()));
    }
  }

  /** Resolves to false if the source was written to after its last writes had been copied. */
  #finish(round: () => Promise<void>, mirror: Mirror, verifier: Verifier): Promise<boolean> {
    const confirm = async (sinceMs: number): Promise<void> => {
      for (await round(); this.#confirmedAtMs < sinceMs; await round()) {
        if (performance.now() - sinceMs > STOPPING_MS)
          throw new NotReady('the primary has been silent for too long');
        await setTimeout(ROUND_MS);
      }
    };
    return this.#retrying(async () => {
      await confirm(this.#stoppedAtMs);
      const startMs = performance.now();
      const depth = this.#options.verifiesAll ? 'all' : 'sample';
      this.#io.printError(`comparing ${depth === 'all' ? 'all' : 'a sample of the'} keys`);
      this.#isComparing = true;
      await verifier.compare(depth, mirror.recent);
      // This also shows whether the comparison has read from the current primary.
      await round();
      return mirror.writtenAtMs < startMs;
    });
  }

  /** Repeats a step while the source or the cluster is unavailable, up to a time limit. */
  async #retrying<T>(step: () => Promise<T>, isFirstContact = false): Promise<T> {
    let [failedAtMs, silentAtMs] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
    for (; ; await setTimeout(RETRY_MS)) {
      const startMs = performance.now();
      try {
        return await step();
      } catch (error) {
        const [nowMs, isUp] = [performance.now(), error instanceof NotReady];
        if (!isTransient(error) || (isFirstContact && !isUp)) throw error;
        // A step that has run for so long has made progress, so this is a new failure.
        if (nowMs - startMs > 2 * this.#options.timeoutMs)
          [failedAtMs, silentAtMs] = [nowMs, nowMs];
        failedAtMs = Math.min(failedAtMs, nowMs);
        silentAtMs = isUp ? Number.POSITIVE_INFINITY : Math.min(silentAtMs, nowMs);
        const deadlineMs = Math.min(
          silentAtMs + this.#options.timeoutMs,
          failedAtMs + Math.max(NOT_READY_MS, this.#options.timeoutMs),
          Math.max(this.#stoppedAtMs, failedAtMs) + STOPPING_MS,
        );
        if (nowMs > deadlineMs) throw error;
        if (this.#confirmed === undefined && error.message !== this.#problem)
          this.#io.printError(`waiting: ${error.message}`);
        this.#problem = error.message;
        this.#source.connections.reset();
      }
    }
  }

  #printNotes(verifier: Verifier): void {
    const note = verifier.foreignNote();
    if (note !== undefined) this.#io.printError(note);
    if (!this.#confirmed?.isIndirect) return;
    this.#io.printError(
      "the replica's primary cannot be reached, so only its pings confirm that no write is missing",
    );
  }

  #printStatus(mirror: Mirror, lossCount: number): void {
    if (this.#isComparing && this.#problem === undefined) return;
    const nowMs = performance.now();
    const { writtenAtMs, waitingKeys, isScanning } = mirror;
    const { kind, text } = statusLine(
      {
        problem: this.#problem,
        confirmedAtMs: this.#confirmedAtMs,
        isIndirect: this.#confirmed?.isIndirect === true,
        countedAtMs: this.#countedAtMs,
        writtenAtMs,
        waitingKeys,
        isScanning,
        lossCount,
      },
      nowMs,
    );
    const everyMs = this.#io.stderrIsTerminal ? 1_000 : 5_000;
    if (kind === this.#printed.kind && (kind === IN_SYNC || nowMs - this.#printed.atMs < everyMs))
      return;
    if (kind === IN_SYNC && nowMs > this.#stoppedAtMs) return;
    this.#printed = { kind, atMs: nowMs };
    this.#io.printError(text);
  }

  #namesOf({ servers }: Layout): SourceNames {
    return {
      ids: servers.flatMap(({ runId, streamIds }) => [runId, ...streamIds]),
      addresses: [this.#options.url, ...servers.map(({ url }) => url)].map(addressOf),
    };
  }
}
