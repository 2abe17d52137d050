/**
 * Adds fuel metering to a WebAssembly binary. Every function call and every loop iteration takes
 * fuel, so no code can run for long without using some. See docs/internals.md#scripts.
 */

const GLOBAL_SECTION = 6;
const CODE_SECTION = 10;
const HEADER_BYTES = 8;
const LOOP = 0x03;
/**
 * A loop iteration costs 1 fuel. A call costs 1, plus 1 per this many bytes of the called
 * function's code, up to CALL_FUEL_MAX.
 */
const CODE_BYTES_PER_FUEL = 160;
const CALL_FUEL_MAX = 4;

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
    } else if ((opcode >= 0x28 && opcode <= 0x3e) || opcode === 0x11) {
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
      case 0x0b: // end
      case 0x0f: // return
      case 0x1a: // drop
      case 0x1b: // select
        break;
      case 0x02: // block
      case LOOP:
      case 0x04: // if
      case 0x0c: // br
      case 0x0d: // br_if
      case 0x10: // call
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
export function metered(binary: Uint8Array, refuel: number): Uint8Array {
  const parts: Uint8Array[] = [binary.subarray(0, HEADER_BYTES)];
  let fuel = 0;
  for (const reader = new Reader(binary, HEADER_BYTES); reader.at < binary.length; ) {
    const id = binary[reader.at++]!;
    const size = reader.number();
    const end = reader.at + size;
    let section = binary.subarray(reader.at, end);
    if (id === GLOBAL_SECTION) {
      fuel = reader.number();
      const mutableZero = [0x7f, 0x01, 0x41, 0x00, 0x0b];
      section = Uint8Array.of(
        ...leb128(fuel + 1),
        ...binary.subarray(reader.at, end),
        ...mutableZero,
      );
    } else if (id === CODE_SECTION) section = meteredCode(section, fuel, refuel);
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

function meteredCode(section: Uint8Array, fuel: number, refuel: number): Uint8Array {
  const checks = Array.from({ length: CALL_FUEL_MAX }, (_, at) => fuelCheck(fuel, refuel, at + 1));
  const loopCheck = checks[0]!;
  const reader = new Reader(section, 0);
  const count = reader.number();
  const parts = [section.subarray(0, reader.at)];
  for (let left = count; left > 0; left--) {
    const size = reader.number();
    const start = reader.at;
    const places = placesToCheck(reader, start + size);
    const callCheck = checks[Math.floor(size / CODE_BYTES_PER_FUEL)] ?? checks.at(-1)!;
    parts.push(Uint8Array.from(leb128(size + places.length * loopCheck.length)));
    let copied = start;
    for (const place of places) {
      parts.push(section.subarray(copied, place), copied === start ? callCheck : loopCheck);
      copied = place;
    }
    parts.push(section.subarray(copied, start + size));
  }
  return Buffer.concat(parts);
}

/** Reads a function, and returns the offsets at which its body and those of its loops start. */
function placesToCheck(reader: Reader, end: number): number[] {
  for (let locals = reader.number(); locals > 0; locals--) {
    reader.number();
    reader.at++;
  }
  const places = [reader.at];
  while (reader.at < end) if (reader.instruction() === LOOP) places.push(reader.at);
  return places;
}
