/** The names of enum values in admin requests and responses. */
import type { FieldSchema } from './types.js';

const inspect = Symbol.for('nodejs.util.inspect.custom');

/** Takes a name in any case, with `-` or `_`. */
export function enumNumberOf({ names = {} }: FieldSchema, given: string): number | undefined {
  const wanted = given.toLowerCase().replaceAll('_', '-');
  const found = Object.entries(names).find(([, name]) => name === wanted);
  return found && Number(found[0]);
}

/**
 * Gives each enum field, such as `role`, a sibling `roleName`. These are not enumerable, so a
 * response still compares, serializes and can be sent back exactly as without them.
 */
export function addEnumNames(
  message: Record<string, unknown>,
  fields: readonly FieldSchema[],
): void {
  const enums = fields.filter(({ names }) => names !== undefined);
  if (enums.length === 0) return;
  for (const { name, names } of enums) {
    const get = (): string | undefined => names?.[Number(message[name])];
    // A program may already store a property of its own under this name.
    const set = (value: unknown): void => {
      const own = { value, enumerable: true, writable: true, configurable: true };
      Object.defineProperty(message, `${name}Name`, own);
    };
    Object.defineProperty(message, `${name}Name`, { get, set, configurable: true });
  }
  const withNames = (): object => {
    const entries = Object.entries(message).flatMap((entry) => {
      const name = `${entry[0]}Name`;
      return name in message ? [entry, [name, message[name]]] : [entry];
    });
    return Object.fromEntries(entries);
  };
  Object.defineProperty(message, inspect, { value: withNames });
}
