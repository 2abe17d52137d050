import fc from 'fast-check';

/** Short texts that collide often, and that look like the syntax of keys and stored values. */
const texts = fc.oneof(
  fc.constantFrom('$type', 'value', 'Date', '__proto__', 'constructor', 'toJSON', 'null', '%27'),
  fc.string({ unit: fc.constantFrom(...`a1'",=%:{}<>()[]\né😀`, '\ud800'), maxLength: 3 }),
);

const leaves = fc.oneof(
  texts,
  fc.constantFrom(undefined, null, true, false, 0, -0, 1, 1n, Number.NaN, -Infinity, new Date(1)),
  fc.double(),
  fc.bigInt(),
  fc.date({ noInvalidDate: true }),
);

function nested(depth: number, isRich: boolean): fc.Arbitrary<unknown> {
  if (depth === 0) return leaves;
  const inner = nested(depth - 1, isRich);
  const arrays = fc.array(inner, { maxLength: 3 });
  const objects = fc.array(fc.tuple(texts, inner), { maxLength: 3 }).map(Object.fromEntries);
  const rich = [
    objects.map((fields) => Object.setPrototypeOf(fields, null)),
    arrays.map((items) => new Set(items)),
    fc.array(fc.tuple(inner, inner), { maxLength: 2 }).map((entries) => new Map(entries)),
    fc.uint8Array(),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  ];
  return fc.oneof(leaves, arrays, objects, ...(isRich ? rich : []));
}

export const argumentValues: fc.Arbitrary<unknown> = nested(2, false);
export const resultValues: fc.Arbitrary<unknown> = nested(3, true);

export class Money {
  readonly #cents: bigint;

  constructor(cents: bigint) {
    this.#cents = cents;
  }

  toJSON(): string {
    return String(this.#cents);
  }
}

export function circular(): object {
  const row = { children: [] as object[] };
  row.children.push(row);
  return row;
}
