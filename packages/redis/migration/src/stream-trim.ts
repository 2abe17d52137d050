/** Parses XADD and XTRIM as Redis logs and replicates them, which Cashe does not always accept. */
import type { Bytes, CommandArgs } from '@cashe/codec';

interface LoggedTrim {
  /** The command without its trim, and without the options that do not change its effect. */
  readonly plain: CommandArgs;
  /** `MAXLEN length`, `MINID id`, or nothing. */
  readonly trim: readonly Bytes[];
  /** KEEPREF, DELREF or ACKED. */
  readonly policy: string;
  /** Whether the entry has an idempotency record. */
  readonly hasProducer: boolean;
}

/** Redis makes an approximate trim exact and keeps its LIMIT, which it ignores when it loads. */
export function loggedTrimOf(args: CommandArgs): LoggedTrim {
  let [at, policy, hasProducer] = [2, 'KEEPREF', false];
  let trim: Bytes[] = [];
  for (; at < args.length; at++) {
    const word = args[at]!.toUpperCase();
    if (word === 'MAXLEN' || word === 'MINID') {
      at += /^[=~]$/.test(args[at + 1] ?? '') ? 2 : 1;
      trim = [word, args[at] ?? ''];
    } else if (/^(KEEPREF|DELREF|ACKED)$/.test(word)) policy = word;
    else if (word === 'LIMIT') at += 1;
    else if (word === 'IDMP' || word === 'IDMPAUTO')
      [at, hasProducer] = [at + (word === 'IDMP' ? 2 : 1), true];
    // A logged command has found its stream.
    else if (word !== 'NOMKSTREAM') break;
  }
  return { plain: [...args.slice(0, 2), ...args.slice(at)], trim, policy, hasProducer };
}
