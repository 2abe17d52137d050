export { integerOf } from './arguments.js';
export { hashItemsOf, itemsOf } from './collections/items.js';
export {
  formatDouble,
  formatRounded,
  formattingSteps,
  isPrintedAsInteger,
} from './collections/shared/double.js';
export { takeableCount } from './collections/takeable.js';
export { type Command, isWrite, keysOf } from './command.js';
export {
  CommandError,
  CROSS_SLOT,
  execAbort,
  LimitError,
  unknownCommand,
  WATCH_LOST,
  wrongArity,
} from './errors.js';
export type {
  Backlog,
  Environment,
  MemoryLoans,
  Publication,
  ShardView,
  WatchedKeys,
  WatchState,
} from './evaluate/environment.js';
export type { KeyChange, RequestContext } from './evaluate/evaluation.js';
export {
  type EvaluatedRequest,
  Evaluator,
  isReadOnlyUnit,
  type RequestBudget,
  type ReserveClaim,
} from './evaluate/evaluator.js';
export { leavesLocks } from './evaluate/flush-bits.js';
export type { LoadObserver } from './evaluate/invalidations.js';
export { groupAdvice, REGROUPING } from './evaluate/key-scope.js';
export { firstKeyOf, listedKeys } from './evaluate/listed-keys.js';
export { OpUnit } from './evaluate/op-unit.js';
export { SkippedSlots } from './evaluate/skipped-slots.js';
export { STALE_EFFECTS, StagedUnit, type Staging } from './evaluate/staged-unit.js';
export { takes } from './evaluate/taking.js';
export {
  exceedsTime,
  NeedsLongRun,
  overTime,
  type WorkLimit,
} from './evaluate/work-limit.js';
export { globMatches } from './glob.js';
export { mergeInto as mergeHyperLogLog } from './hyperloglog/encoding.js';
export {
  type ChannelMessage,
  eventOf,
  messagesOf,
  publishesEvents,
  type StoreEvent,
} from './keyspace-events.js';
export { STEPS_MAX, STEPS_PER_EDIT, STEPS_PER_MS } from './limits.js';
export { Crc64 } from './rdb/crc64.js';
export { PRODUCERS_LOST, type RdbPart } from './rdb/parts.js';
export { openPayload } from './rdb/payload.js';
export { type RdbRecord, readRdbFile } from './rdb/read-file.js';
export { readValue } from './rdb/read-value.js';
export { damaged, RdbError, RdbReader } from './rdb/reader.js';
export {
  isRdbType,
  RDB_END,
  RdbKeyEncoder,
  type RdbTarget,
  rdbDatabase,
  rdbHeader,
  rdbLibrary,
} from './rdb/write-file.js';
export { replyTypes } from './reply-types.js';
export type {
  FunctionCall,
  LibrarySource,
  ScriptCall,
  ScriptContext,
  ScriptEngine,
} from './scripts/script-engine.js';
export type { Speculation } from './scripts/speculation.js';
export { commandNamed, commands, resolveCommand, unchangedCommand } from './table.js';
export { waitPlanOf } from './wait-plan.js';
export { waiterIdOf } from './woken.js';
