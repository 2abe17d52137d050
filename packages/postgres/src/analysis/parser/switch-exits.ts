/**
 * Rewrites the parser's WebAssembly so that V8 can optimize it in little memory.
 *
 * The grammar's actions are the 2,000 cases of one switch, and all of them branch to its end. For
 * such a merge, the optimizer of Node.js 24 takes 600 MB. So we put a block around each run of
 * cases, which branch to the end of that block, and only from there to the end of the switch. The
 * optimizer then takes 23 MB, as `node --trace-wasm-compilation-times` shows.
 *
 * A switch is a nest of blocks around a `br_table`. Each case follows the end of one of them:
 *
 *     block $exit                      block $exit
 *       block                            block
 *                                          block $group
 *         block                              block
 *           block br_table end                 block br_table end
 *           CASE_1 br $exit                    CASE_1 br $group
 *         end                                end
 *         CASE_2 br $exit                    CASE_2 br $group
 *                                          end
 *                                          br $exit
 *       end                              end
 */

/** The position of `base_yyparse` in the code section. */
const grammarFunction = 116;
/** About the square root of the number of cases, which makes the largest merge smallest. */
const exitsPerGroup = 45;
const headerBytes = 8;
const codeSection = 10;
const op = { block: 0x02, if: 0x04, end: 0x0b, br: 0x0c, brIf: 0x0d, brTable: 0x0e } as const;
const noResult = 0x40;

/** A block, a loop or an `if`. Branches refer to it by identity, until they are encoded again. */
interface Block {
  /** The position of the instruction that opens it. */
  readonly start: number;
  /** How many `br` instructions lead to it. */
  exits: number;
  /** A new block that encloses all its contents. */
  group?: Block;
}

interface Instruction {
  readonly opcode: number;
  /** Its encoding, without the targets. */
  readonly bytes: Uint8Array;
  /** The block that it opens or ends. */
  readonly block: Block | undefined;
  targets: readonly Block[];
}

export function withGroupedExits(binary: Uint8Array): Uint8Array {
  const reader = new Reader(binary, headerBytes);
  while (binary[reader.at++] !== codeSection) reader.sized();
  const sectionStart = reader.at;
  const code = new Reader(reader.sized(), 0);
  code.number();
  for (let skipped = 0; skipped < grammarFunction; skipped++) code.sized();
  const before = code.bytes.subarray(0, code.at);
  const body = sized(rewritten(code.sized()));
  const section = sized(Buffer.concat([before, body, code.bytes.subarray(code.at)]));
  return Buffer.concat([binary.subarray(0, sectionStart), section, binary.subarray(reader.at)]);
}

function rewritten(body: Uint8Array): Uint8Array {
  const reader = new Reader(body, 0);
  for (let left = 2 * reader.number(); left > 0; left--) reader.number();
  const output = [...body.subarray(0, reader.at)];
  const instructions = decoded(reader);
  const exit = groupExits(instructions);
  const depths = new Map<Block, number>();
  const open = (block: Block) => depths.set(block, depths.size);
  const label = (block: Block) => leb128(depths.size - 1 - depths.get(block)!);
  for (const { opcode, bytes, block, targets } of instructions) {
    if (block && opcode === op.end) {
      if (block.group && depths.delete(block.group)) output.push(op.end, op.br, ...label(exit));
      depths.delete(block);
    }
    for (const byte of bytes) output.push(byte);
    for (const target of targets) output.push(...label(target));
    if (block && opcode !== op.end) {
      open(block);
      if (block.group && open(block.group)) output.push(op.block, noResult);
    }
  }
  return Uint8Array.from(output);
}

/** Gives some blocks a `group`, and redirects branches to it. Returns their former target. */
function groupExits(instructions: readonly Instruction[]): Block {
  const exit = instructions
    .flatMap(({ block }) => block ?? [])
    .reduce((most, block) => (block.exits > most.exits ? block : most));
  const table = instructions.findIndex(({ targets }) => targets.length > exitsPerGroup);
  let run: Instruction[] = [];
  for (const [at, instruction] of instructions.entries()) {
    if (at < table || instruction.opcode !== op.br || instruction.targets[0] !== exit) continue;
    run.push(instruction);
    // A group ends only with a case that does not fall through to the next one.
    const { opcode, block } = instructions[at + 1]!;
    if (run.length < exitsPerGroup || opcode !== op.end || !block) continue;
    if (block === exit || block.start > table) continue;
    block.group = { start: block.start, exits: run.length };
    for (const branch of run) branch.targets = [block.group];
    run = [];
  }
  return exit;
}

function decoded(reader: Reader): Instruction[] {
  const instructions: Instruction[] = [];
  const open: Block[] = [];
  while (reader.at < reader.bytes.length) {
    const start = reader.at;
    const opcode = reader.bytes[reader.at++]!;
    let labels = opcode === op.br || opcode === op.brIf ? 1 : 0;
    if (opcode === op.brTable) labels = reader.number() + 1;
    for (let left = immediatesOf(opcode); left > 0; left--) reader.number();
    const bytes = reader.bytes.subarray(start, reader.at);
    const targets: Block[] = [];
    while (targets.length < labels) targets.push(open.at(-1 - reader.number())!);
    if (opcode === op.br) targets[0]!.exits++;
    let block = opcode === op.end ? open.pop() : undefined;
    if (opcode >= op.block && opcode <= op.if) {
      block = { start: instructions.length, exits: 0 };
      open.push(block);
    }
    instructions.push({ opcode, bytes, block, targets });
  }
  return instructions;
}

/** How many numbers other than labels follow an opcode. It knows those of this one function. */
function immediatesOf(opcode: number): number {
  if (opcode === 0xfc) return 3; // memory.copy
  if (opcode === 0x11 || (opcode >= 0x28 && opcode <= 0x3e)) return 2; // call_indirect, memory
  if (opcode === 0x10 || (opcode >= 0x20 && opcode <= 0x42)) return 1; // call, variables, constants
  return opcode >= op.block && opcode <= op.if ? 1 : 0;
}

class Reader {
  readonly bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes;
    this.at = at;
  }

  /** Reads an unsigned LEB128 number, or skips a signed one. */
  number(): number {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = this.bytes[this.at++]!;
      value |= (byte & 0x7f) << shift;
      if (!(byte >= 0x80)) return value;
    }
  }

  /** Reads a length, and that many bytes. */
  sized(): Uint8Array {
    const length = this.number();
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }
}

function sized(bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.from(leb128(bytes.length)), bytes]);
}

function leb128(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb128(value >>> 7)];
}
