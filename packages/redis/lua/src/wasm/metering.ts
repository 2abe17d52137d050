/**
 * Adds fuel metering to a WebAssembly binary. Every function call and every loop iteration takes
 * fuel, so no code can run for long without using some. See docs/internals/commands.md#scripts.
 *
 * Lua's own hook would not do: it does not run inside C code, such as a pattern match or a sort,
 * and `pcall` can catch its errors.
 *
 * The libraries that are written in TypeScript count their own work.
 */

const GLOBAL_SECTION = 6;
const CODE_SECTION = 10;
const HEADER_BYTES = 8;
const BLOCK = 0x02;
const LOOP = 0x03;
const IF = 0x04;
const END = 0x0b;
const CALL = 0x10;
const CALL_INDIRECT = 0x11;
const FIRST_LOAD = 0x28;
const BYTE_LOADS: readonly number[] = [0x2c, 0x2d];
const LAST_LOAD = 0x35;

/** An iteration of a short loop that only reads bytes, as in hashing or comparing a string. */
const BYTE_LOOP_FUEL = 1;
const BYTE_LOOP_BYTES_MAX = 64;
const LOOP_FUEL = 2;
/** An iteration of a loop with a lot of code, above all the one that runs a Lua instruction. */
const LONG_LOOP_FUEL = 4;
const LONG_LOOP_BYTES_MIN = 2048;
/**
 * A call costs CALL_FUEL, and as much again per CODE_BYTES_PER_CALL_FUEL bytes of the called
 * function's code, up to CALL_FUEL_MAX.
 */
const CALL_FUEL = 2;
const CODE_BYTES_PER_CALL_FUEL = 160;
const CALL_FUEL_MAX = 8;

/** Changes the bodies of a module's functions before they are metered. */
type Rewrite = (bodies: readonly Buffer[]) => Buffer[];

/** Where a check of the fuel is inserted into a function, and how much fuel it takes. */
interface Check {
  readonly at: number;
  cost: number;
}

/** Encodes an unsigned LEB128 number. */
export function leb128(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  return [...bytes, rest];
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

  /** Skips an instruction of WebAssembly 1.0 or a sign extension, and returns its opcode. */
  instruction(): number {
    const opcode = this.bytes[this.at++]!;
    if (opcode >= 0x45 && opcode <= 0xc4) return opcode; // Arithmetic
    if ((opcode >= 0x20 && opcode <= 0x24) || (opcode >= 0x3f && opcode <= 0x42)) {
      this.number(); // Variables, the memory's size and integer constants
    } else if ((opcode >= 0x28 && opcode <= 0x3e) || opcode === CALL_INDIRECT) {
      this.number(); // Loads, stores and call_indirect
      this.number();
    } else this.#skipOtherOperands(opcode);
    return opcode;
  }

  #skipOtherOperands(opcode: number): void {
    switch (opcode) {
      case 0x00: // unreachable
      case 0x01: // nop
      case 0x05: // else
      case END:
      case 0x0f: // return
      case 0x1a: // drop
      case 0x1b: // select
        break;
      case BLOCK:
      case LOOP:
      case IF:
      case 0x0c: // br
      case 0x0d: // br_if
      case CALL:
        this.number();
        break;
      case 0x0e: // br_table
        for (let left = this.number(); left >= 0; left--) this.number();
        break;
      case 0x43: // f32.const
        this.at += 4;
        break;
      case 0x44: // f64.const
        this.at += 8;
        break;
      default:
        throw new Error(`cannot meter the WebAssembly opcode 0x${opcode.toString(16)}`);
    }
  }
}

/**
 * Returns the metered binary. When the fuel runs out, it calls the function with the index
 * `refuel`, which takes no arguments and returns a positive amount of fuel, or throws. The module
 * must define globals and import none.
 */
export function metered(binary: Buffer, refuel: number, rewrite: Rewrite): Uint8Array {
  const parts: Uint8Array[] = [binary.subarray(0, HEADER_BYTES)];
  let fuel = 0;
  for (const reader = new Reader(binary, HEADER_BYTES); reader.at < binary.length; ) {
    const id = binary[reader.at++]!;
    const size = reader.number();
    const end = reader.at + size;
    let section: Uint8Array = binary.subarray(reader.at, end);
    if (id === GLOBAL_SECTION) {
      fuel = reader.number();
      const mutableZero = [0x7f, 0x01, 0x41, 0x00, 0x0b];
      section = Uint8Array.of(
        ...leb128(fuel + 1),
        ...binary.subarray(reader.at, end),
        ...mutableZero,
      );
    } else if (id === CODE_SECTION) {
      section = meteredCode(rewrite(bodiesOf(binary.subarray(reader.at, end))), fuel, refuel);
    }
    parts.push(Uint8Array.of(id, ...leb128(section.length)), section);
    reader.at = end;
  }
  return Buffer.concat(parts);
}

/** The instructions for `if (fuel <= 0) fuel = refuel(); fuel -= cost;`. */
function fuelCheck(fuel: number, refuel: number, cost: number): Uint8Array {
  const get = [0x23, ...leb128(fuel)];
  const set = [0x24, ...leb128(fuel)];
  const refill = [...get, 0x41, 0, 0x4c, 0x04, 0x40, 0x10, ...leb128(refuel), ...set, 0x0b];
  return Uint8Array.of(...refill, ...get, 0x41, cost, 0x6b, ...set);
}

function bodiesOf(section: Buffer): Buffer[] {
  const reader = new Reader(section, 0);
  return Array.from({ length: reader.number() }, () => {
    const size = reader.number();
    reader.at += size;
    return section.subarray(reader.at - size, reader.at);
  });
}

function meteredCode(bodies: readonly Buffer[], fuel: number, refuel: number): Uint8Array {
  const byCost = Array.from({ length: CALL_FUEL_MAX + 1 }, (_, at) => fuelCheck(fuel, refuel, at));
  const parts: Uint8Array[] = [Uint8Array.from(leb128(bodies.length))];
  for (const body of bodies) {
    const checks = checksOf(body);
    parts.push(Uint8Array.from(leb128(body.length + checks.length * byCost[0]!.length)));
    let copied = 0;
    for (const { at, cost } of checks) {
      parts.push(body.subarray(copied, at), byCost[cost]!);
      copied = at;
    }
    parts.push(body.subarray(copied));
  }
  return Buffer.concat(parts);
}

/** Returns the checks at the start of a function and of each of its loops, in order. */
function checksOf(body: Uint8Array): Check[] {
  const reader = new Reader(body, 0);
  for (let locals = reader.number(); locals > 0; locals--) {
    reader.number();
    reader.at++;
  }
  const callFuel = CALL_FUEL * (1 + Math.floor(body.length / CODE_BYTES_PER_CALL_FUEL));
  const checks: Check[] = [{ at: reader.at, cost: Math.min(callFuel, CALL_FUEL_MAX) }];
  /** For each open block, its check if it is a loop. */
  const blocks: (Check | undefined)[] = [];
  let lastByteLoad = 0;
  let lastSlowInstruction = 0;
  while (reader.at < body.length) {
    const opcode = reader.instruction();
    if (opcode === LOOP) checks.push({ at: reader.at, cost: LOOP_FUEL });
    if (opcode >= BLOCK && opcode <= IF) blocks.push(opcode === LOOP ? checks.at(-1) : undefined);
    else if (BYTE_LOADS.includes(opcode)) lastByteLoad = reader.at;
    else if (isSlow(opcode)) lastSlowInstruction = reader.at;
    const loop = opcode === END ? blocks.pop() : undefined;
    if (loop === undefined) continue;
    const onlyReadsBytes = lastByteLoad > loop.at && lastSlowInstruction <= loop.at;
    loop.cost = loopFuel(reader.at - loop.at, onlyReadsBytes);
  }
  return checks;
}

/** Whether the instruction is a call or a load, which may follow a pointer and miss the cache. */
function isSlow(opcode: number): boolean {
  return (
    opcode === CALL || opcode === CALL_INDIRECT || (opcode >= FIRST_LOAD && opcode <= LAST_LOAD)
  );
}

function loopFuel(bytes: number, onlyReadsBytes: boolean): number {
  if (bytes >= LONG_LOOP_BYTES_MIN) return LONG_LOOP_FUEL;
  return onlyReadsBytes && bytes <= BYTE_LOOP_BYTES_MAX ? BYTE_LOOP_FUEL : LOOP_FUEL;
}
