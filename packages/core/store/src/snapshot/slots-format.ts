/**
 * The snapshot messages that format 11 added for splits: a group's slot state (field 12) and group
 * 0's table of groups (field 13). Both are omitted until a split happens. Format 16 added the
 * grant to the slot state, and format 18 what merges need to both. Format 19 added the id of a
 * cancellation to the table, and `handedOver` to the slot state.
 */
import { CodecError, createReader, packSlots, type ShardChoice, unpackSlots } from '@cashe/codec';
import { numbersOfMove } from '../cluster/group-table.js';
import { numbersOfGrant } from '../slots/slot-table.js';
import type {
  Grant,
  GroupsState,
  LatestReshard,
  NewGroup,
  RangeMove,
  SlotMove,
  SlotPart,
  SlotState,
  Split,
} from '../slots/types.js';
import { SnapshotField, unknownField, type Writer } from './format.js';

type Reader = ReturnType<typeof createReader>;

export function writeSlots(writer: Writer, state: SlotState): void {
  writer.begin(SnapshotField.slots, 64);
  writer.packed(1, packSlots(state.map));
  if (state.taking !== undefined) {
    writer.packed(2, [...numbersOf(state.taking), state.taking.portions]);
  }
  if (state.giving !== undefined) writer.packed(3, numbersOf(state.giving));
  writer.bool(4, state.hasStrays);
  writer.uint(5, state.room);
  if (state.grant !== undefined) writer.packed(6, numbersOfGrant(state.grant));
  if (state.reshard !== undefined) writer.packed(7, [state.reshard.id, state.reshard.revision]);
  writer.uint(8, state.handedOver ?? 0);
  writer.end();
}

export function readSlots(body: Uint8Array): SlotState {
  const reader = createReader(body);
  const map: number[] = [];
  let taking: SlotState['taking'];
  let giving: SlotMove | undefined;
  let grant: Grant | undefined;
  let reshard: LatestReshard | undefined;
  let [hasStrays, room, handedOver] = [false, 0, 0];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) reader.packed(map);
    else if (tag === 0x12) {
      const numbers = readNumbers(reader, 5);
      taking = { ...moveOf(numbers), portions: numbers[4]! };
    } else if (tag === 0x1a) giving = moveOf(readNumbers(reader, 4));
    else if (tag === 0x20) hasStrays = reader.bool();
    else if (tag === 0x28) room = reader.uint32();
    else if (tag === 0x40) handedOver = reader.uint();
    else if (tag === 0x32) grant = grantOf(readNumbers(reader, 5));
    else if (tag === 0x3a) {
      const [id = 0, revision = 0] = readNumbers(reader, 2);
      reshard = { id, revision };
    } else throw unknownField('slots', tag);
  }
  return {
    map: unpackSlots(map),
    taking,
    giving,
    hasStrays,
    room,
    grant,
    ...(reshard && { reshard }),
    ...(handedOver > 0 && { handedOver }),
  };
}

function grantOf(numbers: readonly number[]): Grant {
  const [slots = 0, partner = 0, pool = 0, bytes = 0, entries = 0] = numbers;
  return { slots, partner, pool, imported: { bytes, entries } };
}

export function writeGroups(writer: Writer, groups: GroupsState): void {
  const { choice, count, later, moves = [], slots, split } = groups;
  writer.begin(SnapshotField.groups, 128);
  writer.uint(1, count);
  writer.packed(2, packSlots(slots));
  for (const { group, voters } of later) writer.packed(3, [group, ...voters]);
  if (split !== undefined) {
    const parts = split.parts.flatMap(({ end, first, group }) => [group, first, end]);
    writer.packed(4, [split.group, ...parts]);
  }
  for (const move of moves) writer.packed(5, numbersOfMove(move));
  if (choice !== undefined) writer.packed(6, [choice.shardsMin, choice.nodesMax]);
  if (split?.cancelId !== undefined) writer.packed(7, [split.cancelId]);
  writer.end();
}

export function readGroups(body: Uint8Array): GroupsState {
  const reader = createReader(body);
  const slots: number[] = [];
  const later: NewGroup[] = [];
  let count = 0;
  let split: Split | undefined;
  const moves: RangeMove[] = [];
  let choice: ShardChoice | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) count = reader.uint32();
    else if (tag === 0x12) reader.packed(slots);
    else if (tag === 0x1a) {
      const [group = 0, ...voters] = readNumbers(reader, 2);
      later.push({ group, voters });
    } else if (tag === 0x22) split = splitOf(readNumbers(reader, 4));
    else if (tag === 0x2a) moves.push(rangeMoveOf(readNumbers(reader, 6)));
    else if (tag === 0x32) {
      const [shardsMin = 0, nodesMax = 0] = readNumbers(reader, 2);
      choice = { shardsMin, nodesMax };
    } else if (tag === 0x3a && split !== undefined) {
      split = { ...split, cancelId: readNumbers(reader, 1)[0]! };
    } else throw unknownField('groups', tag);
  }
  const groups = { count, slots: unpackSlots(slots), later, split, ...(choice && { choice }) };
  const latest = moves.at(-1);
  return latest ? { ...groups, moves, split: split && { ...split, id: latest.id } } : groups;
}

function rangeMoveOf(numbers: readonly number[]): RangeMove {
  const [id = 0, source = 0, target = 0, first = 0, end = 0, revision = 0] = numbers;
  return { id, source, target, first, end, revision };
}

function numbersOf({ attempt, end, first, group }: SlotMove): number[] {
  return [attempt, group, first, end];
}

function moveOf([attempt = 0, group = 0, first = 0, end = 0]: readonly number[]): SlotMove {
  return { attempt, group, first, end };
}

function splitOf([group = 0, ...numbers]: readonly number[]): Split {
  const parts: SlotPart[] = [];
  for (let at = 0; at + 2 < numbers.length; at += 3) {
    parts.push({ group: numbers[at]!, first: numbers[at + 1]!, end: numbers[at + 2]! });
  }
  return { group, parts };
}

function readNumbers(reader: Reader, countMin: number): number[] {
  const numbers: number[] = [];
  reader.packed(numbers);
  if (numbers.length < countMin)
    throw new CodecError('snapshot slots: a migration, split or group has too few fields');
  return numbers;
}
