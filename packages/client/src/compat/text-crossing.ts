/**
 * Releases up to 0.5.0 report a unit that needs other shards only by the text of its error, as does
 * a newer leader until all members are upgraded.
 */
import { type Bytes, type CommandUnit, type Crossing, errorTextOf, type Reply } from '@cashe/codec';
import type { CasheError } from '../core/error.js';

const CROSS_SLOT = /^-(EXECABORT [^:]*: )?CROSSSLOT/;
const ABORTED_CROSSING = /^\w+: EXECABORT [^:]*: CROSSSLOT /;
const OWNED_SLOTS = /: shard (\d+) owns slots ([\d ,-]+)\r\n$/;
const UPGRADE_FIRST = /^CROSSSLOT Keys in request .*: upgrade node .* first$/;
/** A script can return any text, also after it has written. */
const SCRIPT = /^(eval|fcall)/i;

/** `reply` is the unit's encoded reply. The shard is -1 if the text does not name it. */
export function crossingInText(reply: Bytes, unit: CommandUnit): Crossing | undefined {
  if (!CROSS_SLOT.test(reply)) return undefined;
  if (!unit.isTransaction && SCRIPT.test(unit.commands[0]![0]!)) return undefined;
  const [, shard = '-1', ranges] = OWNED_SLOTS.exec(reply) ?? [];
  const bounds = (ranges?.split(',') ?? []).flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return [first, last + 1];
  });
  return { shard: Number(shard), bounds };
}

/** Whether the coordinator has run nothing, because a member has a release before 0.5.0. */
export function awaitsUpgrade(reply: Reply): boolean {
  return UPGRADE_FIRST.test(errorTextOf(reply) ?? '');
}

/** Whether a transaction has failed because such a release could not run it across shards. */
export function failedToCross({ message, replyCode }: CasheError): boolean {
  return replyCode === 'CROSSSLOT' || ABORTED_CROSSING.test(message);
}
