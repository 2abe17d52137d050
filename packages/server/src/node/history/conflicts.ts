/**
 * What a node does when it meets another history. It logs the conflict, and reports it in its
 * status for as long as it keeps meeting the other side. Some are also stored, and outlast a
 * restart: a node that bootstrapped alone stops serving, a recovered node reports another history
 * of its cluster until that node has joined it, and a node reports the saved keys of a shard's
 * other history until their file is gone. `--keep-cluster` overrides all three.
 */
import { printable } from '@cashe/codec';
import type { Logger } from '@cashe/host';
import {
  COMPARE_REMEDY,
  dialledRemedy,
  dialledText,
  foreignNodeText,
  formerMemberText,
  outdatedText,
  savedShardText,
  splitText,
  strayRemedy,
  unsavedShardText,
} from './conflict-text.js';
import { type Caller, type History, isSplit, lists } from './history.js';

/** Longer than the pause between two contacts of any kind, including a timeout. */
const REPORTED_MS = 15_000;
const CONFLICTS_MAX = 16;

export interface Conflict {
  /** `stray` keeps this node from starting, and `split` fails `cashe status --wait`. */
  readonly kind: 'stray' | 'split' | 'foreign';
  /** The node on the other side. */
  readonly nodeId: string;
  readonly clientAddress: string;
  readonly text: string;
  /**
   * Whether a former member is known to have had a leader, or entries that the recovery lacked.
   * Releases before 0.13.0 did not check that.
   */
  readonly isConfirmed?: boolean | undefined;
  /** The file with the keys of a shard's other history. No node is on the other side then. */
  readonly file?: string;
}

interface Sighting {
  readonly conflict: Conflict;
  readonly atMs: number;
  readonly isStored: boolean;
}

interface Reporting {
  readonly isStored?: boolean;
  readonly isConfirmed?: boolean;
  readonly level?: 'error' | 'warn';
}

/** Any process can dial a node, so that alone is no error of the node. */
const UNVERIFIED: Reporting = { level: 'warn' };

interface ConflictPorts {
  readonly dataDir: string;
  readonly log: Pick<Logger, 'error' | 'warn'>;
  /** Whether `--keep-cluster` names this node's cluster. */
  readonly isKept: boolean;
  nowMs(): number;
  own(): History;
  /** Whether this node bootstrapped its cluster alone, and is still alone in it. */
  isAlone(): boolean;
  isNew(): boolean;
  /** Whether a member that this node is connected to has this client address. */
  hasMemberAt(clientAddress: string): boolean;
  /** How many of the members from before the recovery are enough to acknowledge a write. */
  formerQuorum(): number;
  exists(file: string): boolean;
  /** Never rejects. */
  store(conflicts: readonly Conflict[]): Promise<void>;
  stop(text: string): void;
}

export class Conflicts {
  readonly #ports: ConflictPorts;
  /** By their file or the other node's id if they are stored, and otherwise by its cluster's id. */
  readonly #sightings = new Map<string, Sighting>();
  #hasStopped = false;

  constructor(stored: readonly Conflict[], ports: ConflictPorts) {
    this.#ports = ports;
    if (ports.isKept && stored.length > 0) void ports.store([]);
    for (const conflict of ports.isKept ? [] : stored) {
      ports.log.error(conflict.text);
      const key = conflict.file ?? conflict.nodeId;
      this.#sightings.set(key, { conflict, atMs: -Infinity, isStored: true });
    }
  }

  current(): Conflict[] {
    for (const [key, sighting] of this.#sightings) {
      if (!this.#isOver(sighting)) continue;
      this.#sightings.delete(key);
      if (sighting.isStored) void this.#store();
    }
    const all = [...this.#sightings.values()];
    const formers = all.filter(isFormerMember);
    // Former members whose logs are unknown have acknowledged nothing unless they are a majority.
    const isMajority = formers.length > 0 && formers.length >= this.#ports.formerQuorum();
    return all
      .filter((one) => !isFormerMember(one) || one.conflict.isConfirmed || isMajority)
      .map(({ conflict }) => conflict);
  }

  #isOver({ conflict, atMs, isStored }: Sighting): boolean {
    const { exists, hasMemberAt, nowMs, own } = this.#ports;
    if (conflict.file !== undefined) return isStored && !exists(conflict.file);
    if (hasMemberAt(conflict.clientAddress)) return true;
    if (nowMs() - atMs <= REPORTED_MS) return false;
    return !isStored || own().members.some(({ nodeId }) => nodeId === conflict.nodeId);
  }

  /** A node of another cluster expects its member `toNodeId` at this node's address. */
  onDialled(other: Caller, toNodeId: string): void {
    const own = this.#ports.own();
    // Under another id, the address was probably reused. Only a lone node may have a mistyped id.
    if (toNodeId !== own.nodeId && own.members.length > 1) return;
    const text = dialledText(own, other, toNodeId);
    if (toNodeId === own.nodeId && this.#mayStop()) this.#stop(text, other, true);
    else this.#report('foreign', other, `${text} ${dialledRemedy(other, toNodeId)}`, UNVERIFIED);
  }

  /** Another cluster once had a member with this node's id and address. */
  onFormerCluster(other: Caller): void {
    const text = formerMemberText(this.#ports.own(), other);
    if (this.#mayStop() && this.#ports.isNew()) this.#stop(text, other, false);
    else this.#report('foreign', other, `${text} ${COMPARE_REMEDY}`);
  }

  /** A node that a recovery has removed still has its history from before that. */
  onOutdated(other: Caller, isConfirmed: boolean): void {
    const text = outdatedText(other, this.#ports.own());
    this.#report('foreign', other, text, { isStored: true, isConfirmed });
  }

  /**
   * A shard continues without writes that its replica here may have acknowledged. Call the result
   * once `file` has the replica's keys. It resolves when the conflict is stored.
   */
  onShardHistory(group: number, file: string): () => Promise<void> {
    const report = (describe: typeof savedShardText, isStored: boolean): void => {
      const text = printable(describe(this.#ports.own(), group, file));
      const conflict = { kind: 'foreign', nodeId: '', clientAddress: '', text, file } as const;
      this.#sightings.set(file, { conflict, atMs: -Infinity, isStored });
      this.#ports.log.error(text);
    };
    report(unsavedShardText, false);
    return () => {
      report(savedShardText, true);
      return this.#store();
    };
  }

  /** A node that should be in this cluster has responded: a seed, or else a former member. */
  onContact(other: History, seed?: string): void {
    const own = this.#ports.own();
    if (other.clusterId === own.clusterId) {
      if (!isSplit(own, other)) return;
      if (lists(other, own)) this.onOutdated(other, true);
      else if (lists(own, other)) this.#report('foreign', other, outdatedText(own, other));
      else this.#report('split', other, splitText(own, other), { isStored: true });
      return;
    }
    const role = seed === undefined ? 'a former member' : `its seed ${seed}`;
    const text = foreignNodeText(own, other, role);
    const isListed = other.members.some(({ nodeId }) => nodeId === own.nodeId);
    // A seed with this node's id is another node, which must not be removed.
    if (seed !== undefined && this.#mayStop()) {
      this.#stop(text, other, isListed && other.nodeId !== own.nodeId);
    } else this.#report('foreign', other, `${text} ${COMPARE_REMEDY}`);
  }

  #mayStop(): boolean {
    return !this.#ports.isKept && this.#ports.isAlone();
  }

  #stop(cause: string, other: Caller, isListed: boolean): void {
    if (this.#hasStopped) return;
    this.#hasStopped = true;
    const { dataDir, log, own, stop, store } = this.#ports;
    const text = printable(`${cause} ${strayRemedy(own(), other, dataDir, isListed)}`);
    const { nodeId, clientAddress } = other;
    void store([{ kind: 'stray', nodeId, clientAddress, text }]);
    log.error(text);
    stop(text);
  }

  #report(
    kind: Conflict['kind'],
    other: Caller,
    text: string,
    { isStored = false, isConfirmed, level = 'error' }: Reporting = {},
  ): void {
    const { clusterId, nodeId, clientAddress } = other;
    const key = isStored ? nodeId : clusterId;
    const known = this.#sightings.get(key);
    if (this.#hasStopped || this.#ports.hasMemberAt(clientAddress)) return;
    if (known === undefined && this.current().length >= CONFLICTS_MAX) return;
    const confirmed = { isConfirmed: known?.conflict.isConfirmed || isConfirmed };
    const conflict = { kind, nodeId, clientAddress, text: printable(text), ...confirmed };
    const atMs = this.#ports.nowMs();
    this.#sightings.set(key, { conflict, atMs, isStored });
    if (known === undefined) this.#ports.log[level](conflict.text);
    const isNews =
      known?.conflict.kind !== kind || known.conflict.isConfirmed !== conflict.isConfirmed;
    if (isStored && isNews) void this.#store();
  }

  #store(): Promise<void> {
    const lasting = [...this.#sightings.values()].filter(({ isStored }) => isStored);
    return this.#ports.store(lasting.map(({ conflict }) => conflict));
  }
}

function isFormerMember({ conflict, isStored }: Sighting): boolean {
  return isStored && conflict.kind === 'foreign' && conflict.file === undefined;
}
