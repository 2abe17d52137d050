import { accessPolicyBytes } from '../access/access-rules.js';
import { writeAccessPolicy } from '../access/access-wire.js';
import { SETTINGS_CHANGES_BYTES_MAX, writeSettingsChanges } from '../cluster/settings-wire.js';
import type { BatchEnvelope, EntryCommand, SlotStep, StateDigest } from '../types.js';
import { utf8Bytes } from '../wire/utf8.js';
import type { WireWriter } from '../wire/wire-writer.js';

type NodeCommand = Extract<EntryCommand, { kind: 'addNode' | 'updateNode' }>;

const COMMAND_BASE_BYTES_MAX = 64;
const TEXT_FRAMING_BYTES_MAX = 6;

/** In order of their wire values, which start at 1. */
export const slotSteps: readonly SlotStep[] = [
  'take',
  'open',
  'drop',
  'give',
  'keep',
  'gone',
  'clean',
];

export function writeEnvelope(writer: WireWriter, field: number, envelope: BatchEnvelope): void {
  writer.begin(field);
  writer.uint(1, envelope.session);
  writer.uint(2, envelope.sequence);
  writer.uint(3, envelope.firstOutstanding);
  writer.uint(4, envelope.crc);
  writer.string(5, envelope.principal);
  writer.uint(6, envelope.opCount);
  for (const { index, code } of envelope.verdicts) {
    writer.begin(7);
    writer.uint(1, index);
    writer.uint(2, code);
    writer.end();
  }
  writer.end();
}

export function writeStateDigest(writer: WireWriter, field: number, digest: StateDigest): void {
  writer.begin(field);
  writer.uint(1, digest.index);
  writer.fixed32(2, digest.high);
  writer.fixed32(3, digest.low);
  writer.end();
}

/** Returns an upper bound on the command's encoded size. */
export function commandBytesMax(command: EntryCommand): number {
  switch (command.kind) {
    case 'openSession':
      return textBytes(command.owner);
    case 'closeSession':
      return textBytes(command.principal);
    case 'addNode':
      return textBytes(command.nodeId, command.zone, ...addressesOf(command));
    case 'updateNode':
      return textBytes(command.zone ?? '', ...addressesOf(command));
    case 'removeNode':
      return textBytes(command.nodeUid);
    case 'barNode':
      return textBytes(command.nodeId);
    case 'placeReplica':
      return textBytes(command.nodeUid);
    case 'dropReplica':
      return COMMAND_BASE_BYTES_MAX;
    case 'splitGroup':
      return textBytes(...command.nodeUids) + TEXT_FRAMING_BYTES_MAX * command.nodeUids.length;
    case 'endSplit':
    case 'moveSlots':
      return COMMAND_BASE_BYTES_MAX;
    case 'moveKeys':
      return COMMAND_BASE_BYTES_MAX + command.keys.length;
    case 'setAccess':
      return COMMAND_BASE_BYTES_MAX + accessPolicyBytes(command.policy);
    case 'changeSettings':
      return COMMAND_BASE_BYTES_MAX + SETTINGS_CHANGES_BYTES_MAX;
  }
}

function addressesOf(command: NodeCommand): readonly string[] {
  return [command.nodeUid, command.clientAddress, command.raftAddress];
}

function textBytes(...texts: readonly string[]): number {
  return texts.reduce((sum, text) => sum + utf8Bytes(text), COMMAND_BASE_BYTES_MAX);
}

/** Writes the header's `oneof command`. */
export function writeCommand(writer: WireWriter, command: EntryCommand): void {
  switch (command.kind) {
    case 'openSession':
      writer.begin(7);
      writer.string(1, command.owner);
      break;
    case 'closeSession':
      writer.begin(8);
      writer.uint(1, command.session);
      writer.string(2, command.principal);
      break;
    case 'addNode':
      writer.begin(9);
      writer.string(1, command.nodeId);
      writer.string(2, command.nodeUid);
      writer.string(3, command.clientAddress);
      writer.string(4, command.raftAddress);
      writer.uint(5, command.formatVersionMax);
      writer.string(6, command.zone);
      break;
    case 'updateNode':
      writer.begin(10);
      writer.string(1, command.nodeUid);
      writer.string(2, command.clientAddress);
      writer.string(3, command.raftAddress);
      writer.uint(4, command.formatVersionMax);
      writer.bool(5, command.leaving);
      if (command.zone !== undefined) writer.stringAlways(6, command.zone);
      if (command.cordoned !== undefined) writer.uintAlways(7, command.cordoned ? 1 : 0);
      break;
    case 'removeNode':
      writer.begin(11);
      writer.string(1, command.nodeUid);
      break;
    case 'setAccess':
      writer.begin(12, 4096);
      writer.begin(1, 4096);
      writeAccessPolicy(writer, command.policy);
      writer.end();
      writer.uint(2, command.expectedRevision);
      break;
    case 'changeSettings':
      writer.begin(13);
      writer.begin(1);
      writeSettingsChanges(writer, command.changes);
      writer.end();
      writer.uint(2, command.revision);
      break;
    case 'barNode':
      writer.begin(14);
      writer.string(1, command.nodeId);
      writer.bool(2, command.barred);
      break;
    case 'placeReplica':
      writer.begin(15);
      writer.uint(1, command.group);
      writer.string(2, command.nodeUid);
      writer.uint(3, command.leaves);
      break;
    case 'dropReplica':
      writer.begin(16);
      writer.uint(1, command.group);
      writer.uint(2, command.replicaId);
      break;
    default:
      writeSlotCommand(writer, command);
  }
  writer.end();
}

type SlotCommand = Extract<
  EntryCommand,
  { kind: 'splitGroup' | 'endSplit' | 'moveSlots' | 'moveKeys' }
>;

/** Leaves the message open; the caller ends it. */
function writeSlotCommand(writer: WireWriter, command: SlotCommand): void {
  if (command.kind === 'splitGroup') {
    writer.begin(20);
    writer.uint(1, command.group);
    writer.uint(2, command.into);
    for (const nodeUid of command.nodeUids) writer.stringAlways(3, nodeUid);
    writer.bool(4, command.isAutomatic === true);
  } else if (command.kind === 'endSplit') {
    writer.begin(21);
    writer.uint(1, command.group);
  } else if (command.kind === 'moveSlots') {
    writer.begin(22);
    writer.uint(1, slotSteps.indexOf(command.step) + 1);
    writer.uint(2, command.group);
    writer.uint(3, command.first);
    writer.uint(4, command.end);
    writer.uint(5, command.attempt);
    writer.uint(6, command.portions);
    writer.uint(7, command.revision);
  } else {
    writer.begin(23, command.keys.length);
    writer.uint(1, command.attempt);
    writer.uint(2, command.portion);
    writer.bytes(3, command.keys);
  }
}
