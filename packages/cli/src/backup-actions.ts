/** backup and restore: the entries of a cluster in a file, and back into this or another one. */
import type { BackupEntry, BackupResponse, BackupStart, ListMembersResponse } from '@cashe/proto';
import type { BackupActions } from './backup-command.js';
import { BackupWriter, readBackup } from './backup-file.js';
import type { CallOptions } from './call-options.js';
import type { OpenCluster } from './cluster-client.js';
import { CommandError, exitCodes } from './exit-codes.js';
import type { Io } from './io.js';
import type { KvApi, OpenKv } from './kv-commands.js';
import { restoreEntries } from './restore-entries.js';
import { membersBetweenSplits } from './split-wait.js';
import { withNode } from './with-node.js';

/** Of one group, as a leader may be lost on the way; and of all, as one may be split. */
const attemptsMax = 10;
const progressEveryMs = 1_000;
const batchEntriesMax = 1_000;
const batchBytesMax = 512 * 1024;
const batchesInFlightMax = 8;

export function backupActions(openCluster: OpenCluster, openKv: OpenKv, io: Io): BackupActions {
  return {
    backup: async (file, options) => {
      const writer = await BackupWriter.create(file).catch(cannotWrite);
      const progress = new Progress(io, 'saved');
      try {
        const saving = { writer, progress };
        const { bytes } = writer;
        for (let attempt = 1; !(await saveAll(openCluster, options, io, saving)); attempt += 1) {
          if (attempt === attemptsMax) throw splitAgain();
          await writer.goBack(bytes);
          progress.entries = 0;
        }
        await writer.finish();
      } catch (error) {
        await writer.abandon();
        throw error;
      }
      await io.write(`${progress.entries} entries saved, ${writer.bytes} bytes\n`);
      return exitCodes.ok;
    },
    restore: async (file, options) => {
      const expected = await examined(file);
      const progress = new Progress(io, 'restored');
      progress.expected = expected;
      const kv = await openKv(options);
      try {
        const expired = await write(file, kv, options.keepTtl, progress);
        const gone = expired === 0 ? '' : `, ${expired} have expired since`;
        await io.write(`${progress.entries} entries restored${gone}\n`);
      } finally {
        await kv.close();
      }
      return exitCodes.ok;
    },
  };
}

interface SavedGroup {
  readonly group: number;
  /** Empty: nobody is known to lead it. */
  readonly address: string;
}

/**
 * False when a group was split meanwhile: keys that went to a new one may be missing, or there
 * twice.
 */
async function saveAll(
  open: OpenCluster,
  options: CallOptions,
  io: Io,
  saving: Saving,
): Promise<boolean> {
  const groups = groupsOf(await membersBetweenSplits(open, options, io));
  for (const { group } of groups) {
    if (!(await saveGroup(open, options, group, saving))) return false;
  }
  const after = await withNode(open, options, (api) => api.listMembers());
  return after.splitting === undefined && groupsOf(after).length === groups.length;
}

/** All that have keys, whichever nodes they are on. */
function groupsOf({ members, replicas }: ListMembersResponse): readonly SavedGroup[] {
  const groups = [...new Set(replicas.map(({ group }) => group))];
  return groups
    .filter((group) => group > 0 || groups.length === 1)
    .map((group) => {
      const leader = replicas.find((one) => one.group === group && one.leader);
      const node = members.find(({ nodeId }) => nodeId === leader?.nodeId);
      return { group, address: node?.clientAddress ?? '' };
    });
}

function splitAgain(): CommandError {
  const message = `groups were split during ${attemptsMax} attempts: begin again later`;
  return new CommandError(exitCodes.unavailable, message);
}

interface Saving {
  readonly writer: BackupWriter;
  readonly progress: Progress;
}

/** False when a group is being split. */
async function saveGroup(
  open: OpenCluster,
  options: CallOptions,
  group: number,
  { writer, progress }: Saving,
): Promise<boolean> {
  const [bytes, entries] = [writer.bytes, progress.entries];
  for (let attempt = 1; ; attempt += 1) {
    const members = await withNode(open, options, (api) => api.listMembers());
    if (members.splitting !== undefined) return false;
    const found = groupsOf(members).find((one) => one.group === group);
    const leader = found?.address ?? '';
    const api = open(leader === '' ? (options.endpoints[0] ?? '') : leader, options);
    try {
      for await (const part of api.backup(group)) {
        await writer.add(part);
        progress.note(part);
      }
      return true;
    } catch (error) {
      const mayChange = error instanceof CommandError && error.exitCode === exitCodes.unavailable;
      if (!mayChange || attempt === attemptsMax) throw error;
      await writer.goBack(bytes);
      progress.entries = entries;
    } finally {
      api.close();
    }
  }
}

/** Reads all of it before anything is written; returns how many entries it has. */
async function examined(file: string): Promise<number> {
  let [total, sent] = [0, 0];
  let start: BackupStart | undefined;
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start') {
      start = part.value;
      sent = 0;
    } else if (part?.$case === 'entries') {
      sent += part.value.entries.length;
    } else if (part?.$case === 'end') {
      if (part.value.entries !== sent) throw incomplete(file, start);
      start = undefined;
      total += sent;
    }
  }
  if (start !== undefined) throw incomplete(file, start);
  return total;
}

function incomplete(file: string, start: BackupStart | undefined): CommandError {
  return new CommandError(exitCodes.refused, `${file}: group ${start?.group} is not complete`);
}

/** Returns how many entries have expired since the backup. */
async function write(
  file: string,
  kv: KvApi,
  keepsTtl: boolean,
  progress: Progress,
): Promise<number> {
  const inFlight = new Set<Promise<void>>();
  let ageMs = 0;
  let expired = 0;
  const send = async (batch: readonly BackupEntry[]): Promise<void> => {
    const written = await kv.callEach((cashe, left) => restoreEntries(cashe, batch, ageMs, left));
    progress.add(written);
  };
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start' && !keepsTtl) ageMs = Math.max(0, Date.now() - part.value.timeMs);
    if (part?.$case !== 'entries') continue;
    const { entries } = part.value;
    const alive = entries.filter(({ ttlMs }) => ttlMs === undefined || ttlMs > ageMs);
    expired += entries.length - alive.length;
    for (const batch of batchesOf(alive)) {
      const sent = send(batch).finally(() => inFlight.delete(sent));
      inFlight.add(sent);
      if (inFlight.size >= batchesInFlightMax) await Promise.race(inFlight);
    }
  }
  await Promise.all(inFlight);
  return expired;
}

function* batchesOf(entries: readonly BackupEntry[]): Generator<readonly BackupEntry[]> {
  let batch: BackupEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const size = entry.key.length + entry.value.length;
    if (batch.length === batchEntriesMax || (batch.length > 0 && bytes + size > batchBytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(entry);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

/** Counts entries, and tells a terminal now and then. */
class Progress {
  readonly #io: Io;
  readonly #what: string;
  #toldAtMs: number = performance.now();
  entries = 0;
  expected = 0;

  constructor(io: Io, what: string) {
    this.#io = io;
    this.#what = what;
  }

  note({ part }: BackupResponse): void {
    if (part?.$case === 'start') this.expected = this.entries + part.value.held;
    else if (part?.$case === 'entries') this.add(part.value.entries.length);
  }

  add(entries: number): void {
    this.entries += entries;
    const nowMs = performance.now();
    if (!this.#io.stderrIsTerminal || nowMs - this.#toldAtMs < progressEveryMs) return;
    this.#toldAtMs = nowMs;
    this.#io.complain(`${this.entries} of ${this.expected} entries ${this.#what}`);
  }
}

function cannotWrite(error: unknown): never {
  const reason = error instanceof Error ? error.message : String(error);
  throw new CommandError(exitCodes.usage, `the file cannot be written: ${reason}`);
}
