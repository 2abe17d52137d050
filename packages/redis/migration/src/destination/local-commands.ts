/** Runs commands on keys in this process. Their clock stands still, so no key expires. */
import {
  type CommandUnit,
  decodeReply,
  PAYLOAD_BYTES_LIMIT,
  type Reply,
  VALUE_BYTES_MAX_LIMIT,
} from '@cashe/codec';
import { type Environment, Evaluator, isReadOnlyUnit, type RequestBudget } from '@cashe/commands';
import type { ScratchKeys } from '@cashe/store';

const budget: RequestBudget = {
  bytesLeft: PAYLOAD_BYTES_LIMIT,
  unitBytesMax: PAYLOAD_BYTES_LIMIT,
  replyBytesLeft: PAYLOAD_BYTES_LIMIT,
  workLimit: { check: () => undefined },
  isOverdue: () => false,
};

const environment: Omit<Environment, 'valueBytesMax' | 'view' | 'wallOffsetMs'> = {
  defaultTtlMs: 0,
  ownsSlot: undefined,
  onSpannedSlots: undefined,
  scripts: undefined,
  watches: { register: () => '', stateOf: () => 'unchanged' },
  backlog: { fillsCache: false },
  wantsEvents: false,
  subscribers: () => 0,
  random: Math.random,
  looked: () => undefined,
};

/** `nowMs` is the Unix time that the commands see. */
export function runLocally(
  keys: ScratchKeys,
  unit: CommandUnit,
  database: number,
  nowMs = 0,
  valueBytesMax: number = VALUE_BYTES_MAX_LIMIT,
): Reply {
  const evaluator = new Evaluator({
    ...environment,
    valueBytesMax,
    wallOffsetMs: nowMs,
    view: keys.keyView(),
  });
  const { changes, replies } = evaluator.evaluate(
    { database, protocol: 2, units: [unit], scripts: [], suppliesScripts: false },
    { authorizer: undefined, isReadOnly: isReadOnlyUnit(unit) },
    budget,
  );
  keys.apply(changes);
  return decodeReply(replies[0] ?? '');
}
