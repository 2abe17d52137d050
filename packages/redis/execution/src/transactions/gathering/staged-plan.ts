/** A unit that the coordinator has evaluated: its reply, and its effects for each shard. */
import {
  type Bytes,
  binaryOf,
  bytesOfBinary,
  type CommandRequest,
  type CommandUnit,
  decodeEffects,
  type EffectList,
  encodeEffectList,
  errorTextOf,
  type Reply,
  type ScriptWrites,
} from '@cashe/codec';
import { type Publication, STALE_EFFECTS, StagedUnit, type Staging } from '@cashe/commands';
import { malformed } from '../message-fields.js';
import type { PartRequest } from '../messages.js';
import type { Plan, ShardPart } from '../plan.js';

/** What a shard needs to know beside the effects. */
type StagingRules = Omit<Staging, 'effects' | 'publications'>;

export class StagedPlan implements Plan {
  readonly parts: Map<number, ShardPart> = new Map();
  readonly usedSlots: ReadonlySet<number>;
  readonly writtenSlots: ReadonlySet<number>;
  scriptWrites: ScriptWrites | undefined;
  readonly #request: CommandRequest;
  readonly #reply: Bytes;
  #publications: readonly Publication[] = [];

  constructor(
    request: CommandRequest,
    reply: Bytes,
    slots: { readonly used: ReadonlySet<number>; readonly written: ReadonlySet<number> },
  ) {
    this.#request = request;
    this.#reply = reply;
    this.usedSlots = slots.used;
    this.writtenSlots = slots.written;
  }

  /** Returns the size of the part. */
  addPart(group: number, effects: EffectList, rules: StagingRules): number {
    const { clockShiftMs, format, mayUseReserve, script, ttlShiftMs } = rules;
    const numbers = [format, mayUseReserve ? 1 : 0, ttlShiftMs, clockShiftMs].map(String);
    const encoded = binaryOf(encodeEffectList(effects));
    const commands = [[encoded, ...numbers]];
    if (script !== undefined) commands.push(['script', script]);
    if (rules.named?.length) commands.push(['named', ...rules.named]);
    this.parts.set(group, {
      group,
      commands,
      // Only a transaction can be encoded with several commands.
      isTransaction: commands.length > 1,
      watches: [],
      slots: new Set(),
      mayTake: false,
    });
    return commands.flat().reduce((sum, { length }) => sum + length, 0);
  }

  /** The meta group publishes them with its decision, so it must have a part. */
  publishLater(publications: readonly Publication[]): void {
    this.#publications = publications;
  }

  requestOf(part: ShardPart): CommandRequest {
    const unit = new StagedUnit({ ...stagingOf(part), publications: this.#publications });
    return { ...this.#request, units: [unit], scripts: [] };
  }

  mayTakeBeside(): boolean {
    return false;
  }

  failureIn(_part: ShardPart, reply: Reply): ReturnType<Plan['failureIn']> {
    const error = errorTextOf(reply);
    if (error === undefined) return undefined;
    return error === STALE_EFFECTS ? 'stale' : { reply };
  }

  join(): Bytes {
    return this.#reply;
  }
}

/** Decodes the parts that `addPart` has made. Throws a CodecError if one is malformed. */
export function stagedParts(parts: readonly PartRequest[]): PartRequest[] {
  return parts.map(({ request, ...part }) => {
    const units = request.units.map((unit) => new StagedUnit(stagingOf(unit)));
    return { ...part, request: { ...request, units } };
  });
}

function stagingOf({ commands }: CommandUnit): Staging {
  const [encoded = '', ...rest] = commands[0] ?? [];
  const [format = 0, flag, ttlShiftMs = 0, clockShiftMs = 0] = rest.map(Number);
  if (rest.length !== 4 || !rest.every((text) => /^-?\d{1,15}$/.test(text)) || ttlShiftMs < 0) {
    throw malformed();
  }
  const effects = decodeEffects(bytesOfBinary(encoded));
  const rules = { format, mayUseReserve: flag === 1, ttlShiftMs, clockShiftMs };
  const script = commands[1]?.[0] === 'script' ? commands[1][1] : undefined;
  const named = commands
    .slice(1)
    .find(([name]) => name === 'named')
    ?.slice(1);
  return { ...rules, effects, named, script };
}
