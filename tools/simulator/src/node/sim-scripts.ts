/**
 * A deterministic stand-in for the Lua interpreter. Every script does the same: it calls the
 * commands that its first argument lists as JSON, works for the number of ms in its second one, and
 * returns the replies. As in production, each process has its own script cache, so a new leader may
 * lack a script.
 */
import { createHash } from 'node:crypto';
import { type Bytes, type CommandArgs, errorTextOf, type Reply } from '@cashe/codec';
import type { CommandPorts } from '@cashe/execution';

type ScriptEngine = NonNullable<CommandPorts['scripts']>;

/** The production rate, so that a script of more than 80 ms needs a long run. */
const STEPS_PER_MS = 5_000;

export function digestOf(source: Bytes): Bytes {
  return createHash('sha1').update(source, 'latin1').digest('hex');
}

/** The commands that an EVAL or one of its variants calls, given its arguments after the keys. */
export function commandsOfScript([program = '[]']: readonly Bytes[]): readonly CommandArgs[] {
  return JSON.parse(program) as CommandArgs[];
}

export class SimScripts implements ScriptEngine {
  readonly #digests: Set<Bytes> = new Set();
  readonly #work: (ms: number) => void;

  /** `work` keeps the node busy for that much virtual time. */
  constructor(work: (ms: number) => void) {
    this.#work = work;
  }

  load(source: Bytes): Bytes {
    const digest = digestOf(source);
    this.#digests.add(digest);
    return digest;
  }

  has(digest: Bytes): boolean {
    return this.#digests.has(digest);
  }

  flush(): void {
    this.#digests.clear();
  }

  loadLibrary(): never {
    throw new Error('the simulated clients load no functions');
  }

  callFunction(): never {
    throw new Error('the simulated clients call no functions');
  }

  run(...[{ args, isReadOnly }, context]: Parameters<ScriptEngine['run']>): Reply {
    const replies: Reply[] = [];
    for (const command of commandsOfScript(args)) {
      const reply = context.call(command, { protocol: 2, isReadOnly });
      // A policy covers all keys of a script alike, so nothing has been written at this point.
      if (errorTextOf(reply)?.startsWith('NOPERM')) return reply;
      replies.push(reply);
    }
    for (let leftMs = Number(args[1] ?? 0); leftMs > 0; leftMs -= 1) {
      context.charge(STEPS_PER_MS);
      this.#work(1);
    }
    return replies;
  }
}
