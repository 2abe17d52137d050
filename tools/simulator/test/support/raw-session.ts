// A raw Session protocol client: one session, any number of connections, and sequence numbers that
// the test chooses.

import {
  Code,
  type Op,
  OpsEncoder,
  type SessionCallResponse,
  type SessionResponse,
  type WriteResponse,
} from '@cashe/codec';
import type { Link } from '@cashe/engine';
import { simConnector } from '../../src/clients/session-link.js';
import type { SimNode } from '../../src/node/sim-node.js';
import type { World } from '../../src/run/world.js';

interface RawBatch {
  readonly sequence: number;
  readonly ops: Uint8Array;
  readonly firstOutstanding?: number;
  readonly session?: number;
  readonly group?: number;
}

type Reply = WriteResponse | SessionCallResponse;

export class RawSession {
  id = 0;
  readonly #world: World;
  readonly #name: string;
  readonly #links: Map<string, Link> = new Map();
  readonly #waiting: Map<number, (response: Reply) => void> = new Map();
  #transmission = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
  }

  /** Opens the session, retrying while the session table is full. */
  open(node: SimNode, done: () => void): void {
    this.#transmission += 1;
    this.#waiting.set(this.#transmission, (response) => {
      if (response.kind !== 'session') throw new Error(`a ${response.kind} for a session`);
      if (response.code === Code.BUSY) {
        this.open(node, done);
        return;
      }
      if (response.code !== Code.OK) throw new Error(response.message);
      this.id = response.session;
      done();
    });
    const open = { kind: 'open', group: 0, remainingMs: 3_000 } as const;
    this.#link(node).send({ ...open, transmission: this.#transmission });
  }

  write(node: SimNode, batch: RawBatch, done: (response: WriteResponse) => void): void {
    this.#transmission += 1;
    this.#waiting.set(this.#transmission, (response) => {
      if (response.kind === 'write') done(response);
    });
    const defaults = { group: 0, session: this.id, firstOutstanding: 1, remainingMs: 3_000 };
    const { transmission } = { transmission: this.#transmission };
    this.#link(node).send({ kind: 'write', ...defaults, ...batch, transmission });
  }

  #link(node: SimNode): Link {
    const known = this.#links.get(node.nodeId);
    if (known !== undefined) return known;
    const link = simConnector(this.#world, this.#name).connect(node.clientAddress, {
      onMessage: (response) => this.#onMessage(response),
      onDrain: () => undefined,
      onTopology: () => undefined,
      onClosed: () => this.#links.delete(node.nodeId),
    });
    this.#links.set(node.nodeId, link);
    const hello = { kind: 'hello', protocolVersions: [1], clusterId: '' } as const;
    link.send({ ...hello, clientName: this.#name });
    return link;
  }

  #onMessage(response: SessionResponse): void {
    if (response.kind !== 'write' && response.kind !== 'session') return;
    const done = this.#waiting.get(response.transmission);
    this.#waiting.delete(response.transmission);
    done?.(response);
  }
}

/** Encodes a batch. `tag` is its unique nonce. */
export function batchOf(tag: number, ...ops: readonly Op[]): Uint8Array {
  const encoder = new OpsEncoder();
  for (const op of ops) encoder.add(op);
  return encoder.finish(new Uint8Array(8).fill(tag));
}
