/**
 * Codec of the command in a log entry's header: sessions, membership, placement, splits, settings
 * and the access policy. Commands are rare, so they use generated code. The exception is
 * `moveKeys`, which carries all the data of a slot migration and is decoded without copying.
 */
import {
  type ChangeableSetting,
  CodecError,
  changeableSettings,
  createWriter,
  decodeMovedKeys,
  type EntryCommand,
  type SettingsChanges,
  type SettingValue,
  SLOT_COUNT,
  type SlotStep,
  seenOnce,
  settingNumber,
  settingRules,
  settingValue,
  type WireReader,
} from '@cashe/codec';
import {
  type SettingsChanges as ChangesMessage,
  EntryHeader,
  SlotStep as StepNumber,
} from '@cashe/proto/log';
import { checkRun } from '../collections/packed.js';
import { STRING_TYPE } from '../engine/records.js';
import { policyMessage, policyOf } from './access-policy.js';
import { decodeCanonical, withCodecErrors } from './canonical.js';

type MoveKeys = Extract<EntryCommand, { kind: 'moveKeys' }>;
type CommandMessage = NonNullable<EntryHeader['command']>;

const MOVE_KEYS_FIELD = 23;
const MOVE_KEYS_FRAMING_BYTES = 64;
const LENGTH_DELIMITED = 2;

const stepNumbers = {
  take: StepNumber.TAKE,
  open: StepNumber.OPEN,
  drop: StepNumber.DROP,
  give: StepNumber.GIVE,
  keep: StepNumber.KEEP,
  gone: StepNumber.GONE,
  clean: StepNumber.CLEAN,
} as const satisfies Record<SlotStep, StepNumber>;
const steps = Object.keys(stepNumbers) as readonly SlotStep[];

const emptyHeader = EntryHeader.decode(new Uint8Array(0));

/** Returns the command as one field of `EntryHeader`, including its tag. */
export function encodeCommand(command: EntryCommand): Uint8Array {
  if (command.kind === 'moveKeys') return encodeMoveKeys(command);
  const header = { ...emptyHeader, command: toMessage(command) };
  return withCodecErrors(command.kind, () => EntryHeader.encode(header).finish());
}

/** Reads the header field whose tag was just read. Throws a CodecError if it is not a command. */
export function readCommand(reader: WireReader, tag: number): EntryCommand {
  if (tag === 8 * MOVE_KEYS_FIELD + LENGTH_DELIMITED) return readMoveKeys(reader);
  if (tag % 8 !== LENGTH_DELIMITED) throw unknownCommand(tag);
  const field = createWriter();
  field.bytesAlways(tag >>> 3, reader.view());
  const decode = (bytes: Uint8Array): EntryCommand => {
    const { command } = EntryHeader.decode(bytes);
    if (command === undefined) throw unknownCommand(tag);
    return fromMessage(command);
  };
  return decodeCanonical(`command ${tag >>> 3}`, field.finish(), decode, encodeCommand);
}

function unknownCommand(tag: number): CodecError {
  return new CodecError(`EntryHeader: tag ${tag} is unknown`);
}

function toMessage(command: Exclude<EntryCommand, MoveKeys>): CommandMessage {
  switch (command.kind) {
    case 'setAccess':
      return { $case: command.kind, value: { ...command, policy: policyMessage(command.policy) } };
    case 'changeSettings':
      return {
        $case: command.kind,
        value: { ...command, changes: changesMessage(command.changes) },
      };
    case 'splitGroup':
      return { $case: command.kind, value: { ...command, nodeUids: [...command.nodeUids] } };
    case 'moveSlots':
      return { $case: command.kind, value: { ...command, step: stepNumbers[command.step] } };
    default:
      // The other commands have the same fields as their messages.
      return { $case: command.kind, value: command } as CommandMessage;
  }
}

function fromMessage({ $case: kind, value }: CommandMessage): EntryCommand {
  switch (kind) {
    case 'setAccess':
      if (value.policy === undefined)
        throw new CodecError('SetAccessCommand: the policy is missing');
      return { kind, ...value, policy: policyOf(value.policy) };
    case 'changeSettings':
      if (value.changes === undefined)
        throw new CodecError('ChangeSettingsCommand: the changes field is missing');
      return { kind, ...value, changes: changesOf(value.changes) };
    case 'splitGroup': {
      const { isAutomatic, ...split } = value;
      return { kind, ...split, ...(isAutomatic && { isAutomatic }) };
    }
    case 'moveSlots': {
      const step = steps.find((one) => stepNumbers[one] === value.step);
      if (step === undefined) throw new CodecError('MoveSlotsCommand: unknown step');
      if (value.first > value.end || value.end > SLOT_COUNT) {
        throw new CodecError('MoveSlotsCommand: invalid slot range');
      }
      return { kind, ...value, step };
    }
    default:
      return { kind, ...value } as EntryCommand;
  }
}

function changesMessage(changes: SettingsChanges): ChangesMessage {
  // These two enum fields are not optional in the message; 0 means unchanged.
  const numbers: Partial<Record<ChangeableSetting, number>> = { eviction: 0, reads: 0 };
  for (const name of changeableSettings) {
    const value = changes[name];
    if (value !== undefined) numbers[name] = settingNumber(name, value);
  }
  return numbers as ChangesMessage;
}

function changesOf(message: ChangesMessage): SettingsChanges {
  const changes: Partial<Record<ChangeableSetting, SettingValue>> = {};
  for (const name of changeableSettings) {
    const number = message[name];
    if (number === undefined || (number === 0 && settingRules[name].kind === 'choice')) continue;
    const value = settingValue(name, number);
    if (value === undefined) throw new CodecError(`SettingsChanges: ${name} is ${number}`);
    changes[name] = value;
  }
  return changes as SettingsChanges;
}

function encodeMoveKeys({ attempt, portion, keys }: MoveKeys): Uint8Array {
  const writer = createWriter(MOVE_KEYS_FRAMING_BYTES + keys.length);
  writer.begin(MOVE_KEYS_FIELD, keys.length);
  writer.uint(1, attempt);
  writer.uint(2, portion);
  writer.bytes(3, keys);
  writer.end();
  return writer.finish();
}

function readMoveKeys(reader: WireReader): MoveKeys {
  let keys: Uint8Array = new Uint8Array(0);
  let [attempt, portion, seen] = [0, 0, 0];
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    seen = seenOnce(seen, tag);
    if (tag === 0x08) attempt = reader.uint();
    else if (tag === 0x10) portion = reader.uint();
    else if (tag === 0x1a) keys = reader.view();
    else throw new CodecError(`MoveKeysCommand: tag ${tag} is unknown`);
  }
  reader.leave(outer);
  // Validate now: an entry that cannot be applied must never enter a log.
  for (const { bytes, type, valueStart, valueEnd } of decodeMovedKeys(keys).keys) {
    if (type !== STRING_TYPE) checkRun(bytes.subarray(valueStart, valueEnd));
  }
  return { kind: 'moveKeys', attempt, portion, keys };
}
