/** Draws the transactions and scripts of `SpanClient`, and interprets their replies. */
import {
  type Bytes,
  type CommandArgs,
  type CommandUnit,
  errorTextOf,
  isArrayReply,
  type Reply,
  unitOf,
} from '@cashe/codec';
import type { MultiKeyCall } from '../checker/transactions.js';
import type { SeededRandom } from '../environment/random.js';
import { fail } from '../run/failure.js';
import type { Swarm } from '../run/swarm.js';

export interface SpanUnit {
  readonly id: string;
  readonly unit: CommandUnit;
  readonly writes: readonly string[];
  /** It cannot be divided among the shards, so the coordinator must evaluate it. */
  readonly needsGathering: boolean;
  /** Records what the reply says that the unit has read and written. */
  note(call: MultiKeyCall, reply: Reply): void;
}

/** Enough for a long run. */
const WORK_MS = '120';

export class SpanUnits {
  readonly #random: SeededRandom;
  readonly #swarm: Swarm;

  constructor(random: SeededRandom, swarm: Swarm) {
    this.#random = random;
    this.#swarm = swarm;
  }

  /** The unit reads `reads` with an MGET, and then writes `writes`, which are among them. */
  draw(
    id: string,
    reads: readonly string[],
    writes: readonly string[],
    watches: readonly Bytes[] = [],
  ): SpanUnit {
    const random = this.#random;
    const isScript = random.chance(0.4);
    const isMulti = !isScript || watches.length > 0 || random.chance(0.3);
    const written = isScript && random.chance(0.15) ? [] : writes;
    const [source = ''] = reads;
    const target = written.at(-1) ?? source;
    const isCopy = target !== source && random.chance(0.25);
    const commands = [
      ['MGET', ...reads],
      ...(isCopy
        ? [
            ['DEL', target],
            ['COPY', source, target],
          ]
        : []),
      ...written.map((key) => {
        return isCopy && key === target ? ['APPEND', key, ` ${id}`] : this.#write(key, ` ${id}`);
      }),
    ];
    const sent = isScript ? [this.#script(reads, commands)] : commands;
    return {
      id,
      unit: isMulti
        ? { commands: sent, isTransaction: true, watches }
        : unitOf(sent[0] as CommandArgs),
      writes: written,
      needsGathering: isScript || isCopy,
      note: (call, reply) => {
        const replies = isScript && isMulti ? listOf(id, reply)[0] : reply;
        noteReads(call, reads, listOf(id, replies ?? null)[0] ?? null);
        if (isCopy) call.stored = { key: target, value: `${call.reads.get(source) ?? ''} ${id}` };
      },
    };
  }

  /** The script lists all, one or none of its keys. */
  #script(keys: readonly string[], commands: readonly CommandArgs[]): CommandArgs {
    const random = this.#random;
    const listed = keys.slice(0, random.pick([0, 1, 1, keys.length]));
    const work = random.chance(this.#swarm.longScripts) ? [WORK_MS] : [];
    const source = `script ${random.below(3)}`;
    return ['EVAL', source, `${listed.length}`, ...listed, JSON.stringify(commands), ...work];
  }

  #write(key: string, value: string): CommandArgs {
    const { ttls, ttlsMs } = this.#swarm;
    const random = this.#random;
    if (random.chance(0.4)) return ['APPEND', key, value];
    return ['SET', key, value, ...(random.chance(ttls) ? ['PX', `${random.pick(ttlsMs)}`] : [])];
  }
}

export function noteReads(call: MultiKeyCall, keys: readonly string[], values: Reply): void {
  if (!isArrayReply(values) || values.length !== keys.length) fail(`${call.id} lacks values`);
  for (const [at, key] of keys.entries()) call.reads.set(key, values[at] as string | null);
}

function listOf(id: string, reply: Reply): readonly Reply[] {
  if (!isArrayReply(reply)) return fail(`${id} has the reply ${JSON.stringify(reply)}`);
  const failed = reply.find((one) => errorTextOf(one) !== undefined);
  return failed === undefined ? reply : fail(`${id} has the reply ${errorTextOf(failed)}`);
}
