import {
  type BatchEnvelope,
  type Code,
  type ControlOp,
  DecodedOp,
  type EntryHeader,
  type EntryPayload,
  formatVersionOf,
  initialSettings,
  type LoggedRejection,
  type Op,
  OpsEncoder,
  openPolicy,
  opFor,
  type ReadResult,
  type Settings,
} from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import {
  type AppliedEntry,
  type BatchResponse,
  createRestorer,
  createStore,
  recordBytes,
  type StateMachine,
  type StoreGenesis,
} from '../../src/index.js';

export const defaultSettings: Settings = {
  ...initialSettings,
  valueBytesMax: 1 << 20,
  bytesMax: 1 << 30,
  sessionsMax: 16,
  sessionWindow: 8,
  sessionBytesMax: 1 << 20,
  sessionIdleMs: 60_000,
  ttlAfterRestart: 'reset',
  eviction: 'lru',
};

/** Returns the bytes charged for a record of these lengths. */
export function counted(keyBytes: number, valueBytes: number, hasTtl = false): number {
  return recordBytes(defaultSettings, keyBytes + valueBytes, hasTtl);
}

const tag = new Uint8Array(8).fill(7);

export function text(value: string): Uint8Array {
  return new Uint8Array(Buffer.from(value));
}

export function textOf(result: ReadResult): string | undefined {
  return result.found ? Buffer.from(result.value).toString() : undefined;
}

export function setOp(key: string, value: string, ttlMs = 0, keepTtl = false, noTtl = false): Op {
  return opFor.set(key, text(value), ttlMs, keepTtl, noTtl);
}

export function batchOf(ops: readonly Op[]): Uint8Array {
  const encoder = new OpsEncoder();
  for (const op of ops) encoder.add(op);
  return encoder.finish(tag);
}

export function headerOf(fields: Partial<EntryHeader>): EntryHeader {
  return {
    formatVersion: formatVersionOf(fields.control),
    clusterTimeMs: 0,
    restartLeases: false,
    envelopes: [],
    recencyHints: [],
    digest: undefined,
    control: undefined,
    ...fields,
  };
}

export function payloadOf(
  fields: Partial<EntryHeader>,
  batches: readonly Uint8Array[] = [],
): EntryPayload {
  return { header: headerOf(fields), batches };
}

/** Applies generated log entries to a state machine and records them. */
export class Driver {
  readonly genesis: StoreGenesis;
  readonly log: Uint8Array[] = [];
  machine: StateMachine;
  clusterTimeMs = 0;
  session = 0;
  sequence = 0;

  constructor(settings: Partial<Settings> = {}, genesis: Partial<StoreGenesis> = {}) {
    this.genesis = {
      groupId: 0,
      groupCount: 1,
      hashSeed: 99,
      settings: { ...defaultSettings, ...settings },
      nodes: [],
      access: openPolicy,
      ...genesis,
    };
    this.machine = createStore(this.genesis);
    this.machine.engine.freeRecordsMin = 0;
  }

  entry(fields: Partial<EntryHeader>, batches: readonly Uint8Array[] = []): AppliedEntry {
    const { clusterTimeMs } = this;
    const data = encodeEntry(payloadOf({ clusterTimeMs, ...fields }, batches));
    this.log.push(data);
    return this.machine.apply(this.machine.appliedIndex + 1, data, undefined);
  }

  control(control: ControlOp): { readonly code: Code; readonly message: string } {
    const { control: response } = this.entry({ control });
    if (response === undefined) throw new Error('no answer');
    return response;
  }

  /** Opens a session and returns its id. */
  open(owner = 'alice'): number {
    const index = this.machine.appliedIndex + 1;
    this.control({ kind: 'openSession', owner });
    return index;
  }

  envelope(fields: Partial<BatchEnvelope>): BatchEnvelope {
    const sequence = fields.sequence ?? this.sequence;
    return {
      session: this.session,
      sequence,
      firstOutstanding: sequence,
      crc: sequence,
      principal: 'alice',
      opCount: 1,
      rejections: [],
      ...fields,
    };
  }

  /** Applies an entry with one batch in the driver's own session. */
  write(
    ops: readonly Op[],
    fields: Partial<EntryHeader> & { readonly rejections?: readonly LoggedRejection[] } = {},
  ): BatchResponse {
    if (this.session === 0) this.session = this.open();
    this.sequence++;
    const { rejections = [], ...header } = fields;
    const envelope = this.envelope({ opCount: ops.length, rejections });
    return this.entry({ ...header, envelopes: [envelope] }, [batchOf(ops)]).responses[0]!;
  }

  set(key: string, value: string, ttlMs = 0, keepTtl = false): BatchResponse {
    return this.write([setOp(key, value, ttlMs, keepTtl)]);
  }

  delete(key: string): BatchResponse {
    return this.write([opFor.delete(key)]);
  }

  /** Applies an entry that only advances cluster time. */
  clock(clusterTimeMs: number): void {
    this.clusterTimeMs = clusterTimeMs;
    this.entry({});
  }

  read(key: string, hideDueAtMs = 0): ReadResult {
    return this.machine.read(DecodedOp.of(opFor.get(key)), hideDueAtMs);
  }

  get(key: string): string | undefined {
    return textOf(this.read(key));
  }
}

export function scanAll(machine: StateMachine, bytesMax = 256): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let chunk = machine.scanSnapshot(bytesMax);
  for (; chunk !== undefined; chunk = machine.scanSnapshot(bytesMax)) chunks.push(chunk);
  return chunks;
}

export function snapshotOf(machine: StateMachine): Buffer {
  machine.beginSnapshot();
  return Buffer.concat(scanAll(machine));
}

export function restore(chunks: readonly Uint8Array[], appliedIndex: number): StateMachine {
  const restorer = createRestorer();
  for (const chunk of chunks) {
    restorer.push(chunk);
    while (!restorer.step());
  }
  return restorer.finish(appliedIndex);
}
