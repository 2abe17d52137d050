import { binaryOf, CodecError, createWriter, decodeLibraries, formatOfGroups } from '@cashe/codec';
import { ElementTree } from '../collections/element-tree.js';
import { layoutOf } from '../collections/layouts.js';
import type { PageMemory } from '../engine/page-memory.js';
import { STRING_TYPE } from '../engine/records.js';
import { type Content, collectionItem } from '../engine/written.js';
import { StateMachineError } from '../error.js';
import { RESTORE_BYTES_PER_STEP_MAX, RESTORE_PER_STEP_MAX } from '../limits.js';
import { decodeAccessPolicy } from '../log/access-policy.js';
import { decodeDeclaration } from '../log/declaration.js';
import { decodeEntry } from '../log/entry.js';
import { Store } from '../store.js';
import type { Restorer, StateMachine } from '../types.js';
import { damaged } from './check.js';
import {
  type RestoredSession,
  readBanned,
  readBatch,
  readInvalidTag,
  readNode,
  readRecord,
  readReplica,
  readSession,
  SnapshotField,
  type SnapshotRecord,
} from './format.js';
import { genesisOf, readHeader, type SnapshotHeader } from './header.js';
import { bodyOf, MessageBuffer, type SnapshotMessage } from './message-buffer.js';
import { readGroups, readSlots } from './slots-format.js';

/** Records are inserted in batches of this size, so that their cache misses overlap. */
const RECORD_BATCH_MAX = 64;
/** One message of collection elements takes as long to restore as this many other messages. */
const MESSAGES_PER_RUN = 16;
const LINKS_PER_STEP_MAX = 2048;
/** A record takes at least this much of a snapshot. */
const RECORD_BYTES_MIN = 8;

/** `sizeBytes` limits the presizing of the index, in case the header's key count is corrupt. */
export function createRestorer(pageMemory?: PageMemory, sizeBytes: number = 2 ** 27): Restorer {
  return new SnapshotRestorer(pageMemory, Math.ceil(sizeBytes / RECORD_BYTES_MIN));
}

class SnapshotRestorer implements Restorer {
  private readonly pageMemory: PageMemory | undefined;
  private readonly entriesMax: number;
  private readonly buffer = new MessageBuffer();
  private readonly spans = createWriter();
  private header: SnapshotHeader | undefined = undefined;
  private store: Store | undefined = undefined;
  /** The session whose cached responses are being read. */
  private session: RestoredSession | undefined = undefined;
  /** True while the index is being presized, right after the header. */
  private isPreparing = false;
  private hasPolicy = false;
  /** Records that are decoded but not yet inserted. Empty between steps. */
  private readonly records: SnapshotRecord[] = [];
  /** The large collection whose elements are being read. */
  private large: { readonly record: SnapshotRecord; readonly tree: ElementTree } | undefined;

  constructor(pageMemory: PageMemory | undefined, entriesMax: number) {
    this.entriesMax = entriesMax;
    this.pageMemory = pageMemory;
  }

  push(bytes: Uint8Array): void {
    this.buffer.push(bytes);
  }

  step(): boolean {
    if (this.isPreparing) {
      this.prepare();
      return false;
    }
    let bytes = 0;
    let message: SnapshotMessage | undefined;
    for (let done = 0; done < RESTORE_PER_STEP_MAX; done++) {
      if (bytes > RESTORE_BYTES_PER_STEP_MAX || this.isPreparing) break;
      message = this.buffer.take();
      if (message === undefined) break;
      bytes += message.end - message.start;
      if (message.field === SnapshotField.elements) done += MESSAGES_PER_RUN - 1;
      this.restore(message);
    }
    this.restoreRecords();
    return message === undefined && this.linkEarlyRecords();
  }

  /** After the last record, links those that were written early. Returns true when done. */
  private linkEarlyRecords(): boolean {
    const { header, store } = this;
    if (store === undefined || store.engine.entries !== header?.entries) return true;
    const { restoreOrder } = store.engine;
    const isDone = restoreOrder.linkBelow(Number.POSITIVE_INFINITY, LINKS_PER_STEP_MAX);
    if (!restoreOrder.isValid) throw damaged('a record is a duplicate or out of order');
    return isDone;
  }

  finish(appliedIndex: number): StateMachine {
    const { header, store } = this;
    if (header === undefined || store === undefined) throw damaged('it has no header');
    if (this.buffer.bytes > 0) throw damaged('it ends inside a message');
    this.checkBatches();
    if (header.appliedIndex !== appliedIndex) {
      throw damaged(`it was taken at index ${header.appliedIndex}, not ${appliedIndex}`);
    }
    check('records', store.engine.entries, header.entries);
    check('sessions', store.sessions.size, header.sessions);
    check('nodes', store.nodeTable.records.length, header.nodes);
    store.finishRestore(appliedIndex);
    const { high, low } = store.digest();
    if (high !== header.digestHigh || low !== header.digestLow) {
      throw damaged('its contents do not match its digest');
    }
    return store;
  }

  abort(): void {
    this.store?.releaseKeys();
  }

  private restore(message: SnapshotMessage): void {
    try {
      this.restoreMessage(message);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      throw new StateMachineError(error.message, { cause: error });
    }
  }

  private restoreMessage(message: SnapshotMessage): void {
    const { field } = message;
    if (this.large !== undefined && field !== SnapshotField.elements) {
      throw damaged('a collection has fewer elements than its record declares');
    }
    if (field === SnapshotField.record && this.store !== undefined) {
      this.queueRecord(this.store, readRecord(message));
      return;
    }
    const body = bodyOf(message);
    if (field === SnapshotField.header) {
      this.restoreHeader(body);
      return;
    }
    const { store } = this;
    if (store === undefined) throw damaged('it does not begin with its header');
    switch (field) {
      case SnapshotField.node:
        store.nodeTable.records = [...store.nodeTable.records, readNode(body)];
        return;
      case SnapshotField.barred:
        store.nodeTable.bannedIds = [...store.nodeTable.bannedIds, readBanned(body)];
        return;
      case SnapshotField.replica: {
        const { placement } = store.nodeTable;
        placement.replicas = [...placement.replicas, readReplica(body)];
        return;
      }
      case SnapshotField.slots:
        store.restoreSlots(readSlots(body));
        return;
      case SnapshotField.groups:
        store.nodeTable.groups.state = readGroups(body);
        return;
      case SnapshotField.access:
        if (this.hasPolicy) store.declarationTable.replace(decodeDeclaration(body));
        else store.accessTable.replace(decodeAccessPolicy(body), store.accessRevision());
        this.hasPolicy = true;
        return;
      case SnapshotField.libraries:
        store.engine.libraries.adopt(decodeLibraries(binaryOf(body)));
        return;
      case SnapshotField.invalidTag:
        store.engine.tags.restore(readInvalidTag(body));
        return;
      case SnapshotField.stagedPart:
        restorePart(store, body);
        return;
      case SnapshotField.spans:
        if (body.length > 0) this.spans.raw(body);
        else store.restoreSpans(this.spans.finish());
        return;
      case SnapshotField.session:
        this.restoreSession(store, body);
        return;
      case SnapshotField.batch:
        this.restoreBatch(store, body);
        return;
      case SnapshotField.elements:
        this.restoreElements(store, body);
        return;
      default:
        throw damaged(`field ${field} is unknown`);
    }
  }

  private restoreHeader(body: Uint8Array): void {
    if (this.header !== undefined) throw damaged('it has two headers');
    const header = readHeader(body);
    const genesis = genesisOf(header);
    // Older snapshots of a multi-group cluster do not record replica placement. Restoring one would
    // make the nodes delete every shard replica.
    if (header.groupId === 0 && header.formatVersion < formatOfGroups(genesis.groupCount)) {
      throw damaged(
        'it is from a release that had every shard on every node: keep using that release',
      );
    }
    const store = new Store(genesis, this.pageMemory);
    const { accessTable, engine, sessions, settingsTable } = store;
    store.loggedFormat = Math.max(store.loggedFormat, header.formatVersion);
    accessTable.revision = header.accessRevision;
    settingsTable.revision = header.settingsRevision;
    engine.nowMs = header.nowMs;
    engine.revision = header.revision;
    engine.evictions = header.evictions;
    engine.expiries = header.expiries;
    engine.edits.firstRevision = header.summedRevision;
    engine.capacity.hasTtlShare = header.ttlShare === 1;
    engine.hasLeaseMark = header.leaseMark === 1;
    engine.list.moves = header.moves;
    engine.restart.atMs = header.restartAtMs;
    engine.restart.walked = header.restartWalked;
    engine.restart.boundary = header.restartBoundary;
    if (header.flushes !== undefined) engine.databases.restore(header.flushes);
    sessions.list.moves = header.sessionMoves;
    this.isPreparing = true;
    this.header = header;
    this.store = store;
  }

  private prepare(): void {
    const entries = Math.min(this.header?.entries ?? 0, this.entriesMax);
    this.isPreparing = this.store?.engine.prepare(entries) === false;
  }

  private restoreRecords(): void {
    const { records, store } = this;
    if (store === undefined || records.length === 0) return;
    store.engine.prefetch.next(records, 0, false);
    for (const record of records) {
      const { type } = record;
      restoreRecord(store, record, type === STRING_TYPE ? undefined : { type, tree: undefined });
    }
    records.length = 0;
  }

  private queueRecord(store: Store, record: SnapshotRecord): void {
    if (record.treeSize > 0) {
      this.restoreRecords();
      const layout = layoutOf(record.type, record);
      const tree = ElementTree.stored(layout, store.engine.collections.memory);
      this.large = { record: { ...record, ...collectionItem(record, tree) }, tree };
    } else if (this.records.push(record) === RECORD_BATCH_MAX) this.restoreRecords();
  }

  private restoreElements(store: Store, run: Uint8Array): void {
    if (this.large === undefined) throw damaged('elements belong to no collection');
    const { record, tree } = this.large;
    tree.layout.check(run);
    tree.putRun(run);
    if (tree.size < record.treeSize) return;
    restoreRecord(store, record, { type: record.type, tree });
    this.large = undefined;
  }

  private restoreSession(store: Store, body: Uint8Array): void {
    this.checkBatches();
    const restored = readSession(body);
    const { session, batchCount } = restored;
    const { appliedSequence, firstOutstanding } = session;
    if (batchCount !== appliedSequence - firstOutstanding + 1) {
      throw damaged('a session has the wrong number of cached responses');
    }
    if (!store.sessions.restore(session)) throw damaged('a session is a duplicate or out of order');
    this.session = restored;
  }

  private restoreBatch(store: Store, body: Uint8Array): void {
    const { session, batchCount } = this.session ?? { session: undefined, batchCount: 0 };
    if (session === undefined || session.batches.length === batchCount) {
      throw damaged('a batch belongs to no session');
    }
    const { crc, response } = readBatch(body);
    const sequence = session.firstOutstanding + session.batches.length;
    store.sessions.addBatch(session, sequence, crc, response);
  }

  /**
   * Throws unless all of the previous session's cached responses have been read; they directly
   * follow it.
   */
  private checkBatches(): void {
    if (this.session === undefined) return;
    const { session, batchCount } = this.session;
    check('batches of a session', session.batches.length, batchCount);
  }
}

function restorePart({ staged }: Store, body: Uint8Array): void {
  const count = staged.parts.length;
  // The copy is kept, because `body` may be a view of a buffer that is reused.
  staged.add(decodeEntry(new Uint8Array(body)));
  if (staged.parts.length !== count + 1) throw damaged('a staged part is out of order');
}

function restoreRecord(
  { engine }: Store,
  record: SnapshotRecord,
  content: Content | undefined,
): void {
  if (!engine.restore(record, content, record.isEarly))
    throw damaged('a record is a duplicate or out of order');
}

function check(what: string, found: number, specified: number): void {
  if (found !== specified) throw damaged(`it holds ${found} ${what}, not ${specified}`);
}
