/** Streams the entries of a group: read from the disk as fast as the caller takes them. */
import { type Origin, Outcome } from '@cashe/codec';
import type { Backup } from '@cashe/host';
import type { BackupEntry, BackupRequest, BackupResponse } from '@cashe/proto';
import type { SavedEntry } from '@cashe/store';
import type { ServerWritableStream } from '@grpc/grpc-js';
import { type CallFailure, hostFailure, notInCluster } from '../shared/failure.js';
import type { Front } from '../shared/front.js';
import type { PrincipalOf } from './principal.js';
import type { Received } from './received.js';
import { toStatus } from './status.js';
import type { StreamGuard } from './stream-guard.js';

export type BackupCall = ServerWritableStream<Received<BackupRequest>, BackupResponse>;

interface BackupOptions {
  readonly front: Front;
  readonly backups: StreamGuard;
  readonly principalOf: PrincipalOf;
}

/** Until the snapshot begins to be read: it may have to be written first. */
const OPEN_MS = 600_000;

export function streamBackup(call: BackupCall, options: BackupOptions): void {
  const { front, backups, principalOf } = options;
  const fail = (failure: CallFailure): void => {
    call.emit('error', toStatus(failure));
  };
  const caller = principalOf(call);
  const hello = front.calls.hello();
  if (!caller.ok) {
    fail(caller.failure);
  } else if (!call.request.ok) {
    fail(call.request.failure);
  } else if (hello === undefined) {
    fail(notInCluster(front.calls));
  } else if (backups.take(call)) {
    const { group } = call.request.value;
    open({ call, front, fail, origin: caller.origin, group, clusterId: hello.clusterId });
  }
}

interface Opening {
  readonly call: BackupCall;
  readonly front: Front;
  readonly fail: (failure: CallFailure) => void;
  readonly origin: Origin;
  readonly group: number;
  readonly clusterId: string;
}

function open({ call, front, fail, origin, group, clusterId }: Opening): void {
  const giveUp = front.calls.backup(group, origin, OPEN_MS, (answer) => {
    if (answer.kind === 'refused') {
      fail(hostFailure(answer.code, Outcome.NOT_COMMITTED, answer.message));
      return;
    }
    const { backup } = answer;
    if (call.cancelled) backup.close();
    else send(call, backup, clusterId, fail);
  });
  call.once('cancelled', giveUp);
}

/** The return type makes a new field of SavedEntry a compile error here until backups hold it. */
function backupEntryOf(entry: SavedEntry): BackupEntry & Record<keyof SavedEntry, unknown> {
  const { key, value, ttlMs, tags, lock } = entry;
  return {
    key: Buffer.from(key).toString(),
    value,
    ttlMs,
    tags: tags.length === 0 ? undefined : { names: [...tags] },
    lock: lock || undefined,
  };
}

function send(
  call: BackupCall,
  backup: Backup,
  clusterId: string,
  fail: (failure: CallFailure) => void,
): void {
  const { group, state, timeMs } = backup;
  const { revision, entries: held } = state;
  const value = { clusterId, group, revision, held, timeMs };
  let sent = 0;
  let isOver = false;
  const end = (): void => {
    if (!isOver) backup.close();
    isOver = true;
  };
  call.once('cancelled', end);
  const next = (): void => {
    if (isOver) return;
    backup.read((error, saved) => {
      if (isOver) return;
      if (error !== undefined) {
        end();
        const message = `the snapshot cannot be read: ${error.message}`;
        fail({ code: 'UNAVAILABLE', outcome: 'notCommitted', message });
      } else if (saved === undefined) {
        end();
        call.write({ part: { $case: 'end', value: { entries: sent } } });
        call.end();
      } else {
        sent += saved.length;
        const entries = saved.map(backupEntryOf);
        // The callback comes when the connection has taken it: one piece waits at most.
        call.write({ part: { $case: 'entries', value: { entries } } }, next);
      }
    });
  };
  call.write({ part: { $case: 'start', value } }, next);
}
