/**
 * A unit (one command or one MULTI transaction) on its way to the leader, with what the pipeline
 * needs to send it.
 */
import {
  type Bytes,
  type CommandArgs,
  type CommandUnit,
  type EncodedReply,
  pushed,
  SCOPE_BYTES,
} from '@cashe/codec';
import { type Command, isWrite, keysOf } from '@cashe/commands';
import { ARGUMENT_BYTES } from './parser.js';
import type { Script, ScriptCache } from './script-cache.js';
import type { CommandStatistics } from './statistics.js';

/** The most bytes that encoding adds per unit and per command in the request to the leader. */
const UNIT_BYTES = 8;
const COMMAND_BYTES = 5;
const none: readonly never[] = Object.freeze([]);

export interface Deadline {
  readonly startedMs: number;
  readonly endMs: number;
}

/** A command that this node runs itself when its reply is due. */
export interface DeferredCommand {
  /** Calls `done` once with the reply, now or later. */
  readonly run: (done: (reply: Bytes) => void) => void;
  readonly mayPublish: boolean;
  readonly isMuted: boolean;
  heldBytes: number;
  after: Bytes;
}

export class PendingUnit implements CommandUnit {
  commands: CommandArgs[] = [];
  readonly isTransaction: boolean;
  watches: readonly Bytes[] = none;
  database = 0;
  /** The first key, by which the unit is routed. */
  key: Bytes | undefined = undefined;
  /** The unit uses no key but that one. */
  hasOneKey = false;
  isReadOnly = true;
  /** The unit has a command that returns stored data without removing the data. */
  hasRead = false;
  /** The unit may have to run on several shards. */
  mayFanOut: boolean;
  /** A shard has found that this unit, or an earlier call of its script, needs other shards. */
  crosses = false;
  isGlobal = false;
  /** The unit has a flush or a change of functions. */
  changesAllShards = false;
  /** Running these commands on the leader may publish a pub/sub message. */
  mayPublish = false;
  isScripting = false;
  /** The unit gets the longest allowed deadline instead of the default one. */
  hasLongDeadline = false;
  /** An upper bound on the encoded size. */
  bytes: number = UNIT_BYTES;
  /** The bytes of client input that the arguments keep in memory. */
  heldBytes = 0;
  /** The scripts that these commands run, kept here because the script cache may evict them. */
  scripts: readonly Script[] = none;
  /** Set if the unit is a SCRIPT LOAD. */
  loadedSource: Bytes | undefined = undefined;
  /** If set, the reply goes to this callback and is not written to the client. */
  done: ((reply: Bytes) => void) | undefined = undefined;
  /** The counters of the client's command that this unit completes, if it has no `done`. */
  statistics: CommandStatistics | undefined = undefined;
  /** The counters of a transaction's commands and of its EXEC, which share its latency. */
  queued: CommandStatistics[] | undefined = undefined;
  /** Replies to later commands that this node ran itself. They are sent after this reply. */
  after: Bytes = '';
  /** The commands that follow `after`, up to the next unit. */
  deferred: DeferredCommand[] | undefined = undefined;
  /** The reply is not written, because of CLIENT REPLY or because a deferred command uses it. */
  isMuted = false;
  /** The unit is sent only when all earlier commands have their replies. */
  waitsForEarlier = false;
  /**
   * A command without keys precedes this unit, so no unit from here on may overtake an earlier one.
   */
  followsFence = false;
  /** The unit's scripts travel as sources, because the leader probably lacks them. */
  sendsSources = false;
  /**
   * The replies to a transaction's MULTI and queued commands, if they are sent with the reply to
   * EXEC.
   */
  before: Bytes = '';
  /** A request that it shares with others cannot finish the unit, so the driver runs it. */
  needsDriver = false;
  /** A request ended before this unit. A read-only unit is then resent without later writes. */
  wasSkipped = false;
  /** When the unit's burst of input began to arrive. */
  arrivedMs = 0;
  /** Set once the unit has been the first of a request, or by `StuckShards`. Retries keep it. */
  deadline: Deadline | undefined = undefined;
  /** The unit is in a request in flight. */
  isSent = false;
  /** The reply, while it waits for those of earlier units. */
  reply: EncodedReply | undefined = undefined;
  /** The reply is an error of this node, and no result of the commands. */
  hasFailed = false;
  /** How often this node has resent the unit in its client's place; see resends.ts. */
  resendCount = 0;
  /** Cached by `Lanes`. */
  lane: number | undefined = undefined;

  constructor(isTransaction: boolean) {
    this.isTransaction = isTransaction;
    this.mayFanOut = isTransaction;
  }

  /** Adds a command whose arity has been checked. EVAL becomes EVALSHA. */
  add(command: Command, args: CommandArgs, cache: ScriptCache): void {
    if (isWrite(command, args)) this.isReadOnly = false;
    if (command.access === 'read' || command.name === 'getex') this.hasRead = true;
    const { find, first, last } = command.keys;
    if (command.isGlobal || find !== undefined || first !== last) this.mayFanOut = true;
    if (command.isGlobal) {
      this.isGlobal = true;
      this.changesAllShards ||= command.name !== 'swapdb' && isWrite(command, args);
      if (!this.isTransaction && command.group !== 'scripting') this.bytes += SCOPE_BYTES;
    }
    // This node does not know the code of a function.
    if (command.group === 'pubsub' || command.name === 'fcall') this.mayPublish = true;
    if (this.key === undefined) {
      this.hasOneKey = find === undefined && first > 0 && first === last && !this.isTransaction;
      if (find !== undefined) this.key = keysOf(command, args)[0];
      else if (first > 0) this.key = args[first];
    }
    const sent = command.group === 'scripting' ? this.#byDigest(command, args, cache) : args;
    this.commands = pushed(this.commands, sent);
    this.bytes += COMMAND_BYTES + bytesOf(sent);
  }

  /** Whether the coordinator must evaluate the unit itself; see `CommandUnit.scope`. */
  get needsScope(): boolean {
    return this.isGlobal || this.crosses;
  }

  /** Returns the unit as a part of a request for that database. */
  sentIn(database: number, scope?: Bytes): CommandUnit {
    if (database === this.database && !this.sendsSources && scope === undefined) return this;
    const { isTransaction, watches } = this;
    const commands = this.sendsSources ? this.commands.map(this.#withSource, this) : this.commands;
    const otherDatabase = database === this.database ? undefined : this.database;
    return { commands, isTransaction, watches, otherDatabase, scope };
  }

  #withSource(args: CommandArgs): CommandArgs {
    const match = /^evalsha(_ro)?$/i.exec(args[0]!);
    const script = match && this.scripts.find(({ digest }) => digest === args[1]!.toLowerCase());
    return script ? [`eval${match[1] ?? ''}`, script.source, ...args.slice(2)] : args;
  }

  sharesLatency(statistics: CommandStatistics): void {
    this.queued ??= [];
    this.queued.push(statistics);
  }

  watch(tokens: readonly Bytes[], firstKey: Bytes | undefined): void {
    this.watches = tokens;
    this.key = firstKey ?? this.key;
    this.bytes += bytesOf(tokens);
  }

  #byDigest(command: Command, args: CommandArgs, cache: ScriptCache): CommandArgs {
    this.isScripting = true;
    // In a transaction, SCRIPT LOAD goes to the leader and skips this node's SCRIPT handler, so
    // cache the script here.
    if (this.isTransaction && command.name === 'script' && /^load$/i.test(args[1]!) && args[2]) {
      cache.add(args[2], true);
    }
    const isEval = command.name === 'eval' || command.name === 'eval_ro';
    const script = isEval ? cache.add(args[1]!, false) : cache.get(command.scriptOf?.(args) ?? '');
    if (script === undefined) return args;
    this.mayPublish ||= script.mayPublish;
    if (!this.scripts.includes(script)) this.scripts = [...this.scripts, script];
    if (!isEval) return args;
    return [command.name === 'eval' ? 'evalsha' : 'evalsha_ro', script.digest, ...args.slice(2)];
  }
}

export function bytesOf(args: readonly Bytes[]): number {
  let bytes = args.length * ARGUMENT_BYTES;
  for (const arg of args) bytes += arg.length;
  return bytes;
}
