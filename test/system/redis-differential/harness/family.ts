/** A family of commands, and the sequences that are generated from it. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import type { Draw } from './draw.js';

/** Arguments. Nested arrays are flattened, and numbers become text. */
export type Generated = Bytes | number | readonly Generated[];
export type Generator = (draw: Draw) => Generated;

/** Removes from a reply what may differ between two correct servers. It never sees an error. */
export type Normalizer = (reply: Reply, args: CommandArgs, startMs: number) => Reply;

export interface Family {
  readonly name: string;
  /** Chosen with equal probability. */
  readonly generators: readonly Generator[];
  /** By command name in lower case, in addition to `commonNormalizers`. */
  readonly normalizers?: Readonly<Record<string, Normalizer>>;
  /** Excludes commands with a documented difference, also after their arguments were damaged. */
  readonly excludes?: (args: CommandArgs) => boolean;
  /** Commands that could block are sent only in transactions, which never wait. */
  readonly mayBlock?: (args: CommandArgs) => boolean;
  /** These commands are not sent in transactions. */
  readonly runsAlone?: (args: CommandArgs) => boolean;
  /** Runs before each sequence, after FLUSHALL. */
  readonly setup?: readonly CommandArgs[];
  /** Keyspace events are compared unless this is set. */
  readonly ignoresEvents?: boolean;
}

const STEPS_PER_SEQUENCE = 300;
const TRANSACTION_PROBABILITY = 0.05;
const DAMAGE_PROBABILITY = 0.12;
/** None is a valid positive integer, which could become a TTL that ends during the run. */
const JUNK = ['', 'junk', '0', '-1', '1.5', ' 1', '01', '+1', '-0', '9223372036854775808'] as const;

export function sequenceOf(family: Family, draw: Draw): CommandArgs[] {
  const command = () => commandOf(family, draw);
  const alone = (args: CommandArgs) =>
    family.mayBlock?.(args) ? [['MULTI'], args, ['EXEC']] : [args];
  return Array.from({ length: STEPS_PER_SEQUENCE }, () =>
    draw.chance(TRANSACTION_PROBABILITY)
      ? [
          ['MULTI'],
          ...draw.many(0, 5, command).filter((args) => !family.runsAlone?.(args)),
          ['EXEC'],
        ]
      : alone(command()),
  ).flat();
}

function commandOf(family: Family, draw: Draw): CommandArgs {
  for (;;) {
    const args = flattened(draw.pick(...family.generators)(draw));
    if (draw.chance(0.2)) args[0] = args[0]!.toLowerCase();
    if (draw.chance(DAMAGE_PROBABILITY)) damage(args, draw);
    if (family.excludes?.(args) !== true) return args;
  }
}

function flattened(generated: Generated): Bytes[] {
  return typeof generated === 'object' ? generated.flatMap(flattened) : [`${generated}`];
}

/** Drops the last argument, adds one, or replaces one. */
function damage(args: Bytes[], draw: Draw): void {
  if (args.length > 1 && draw.chance(0.25)) args.pop();
  else args[draw.integer(1, args.length)] = draw.pick(...JUNK);
}
