import { bytesOfBinary, decodeEffects, unitOf } from '@cashe/codec';

/** Returns a seeded function that draws integers below its argument. */
export function drawer(seed: number): (end: number) => number {
  let state = seed;
  return (end) => {
    state = (state * 48271) % 2147483647;
    return state % end;
  };
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

/** Runs a command, and returns the number and the size of the effects that it logs. */
export function logged(server, ...args): { effects: number; bytes: number } {
  const change = server.send([unitOf(args.map(String))]).changes.join('');
  return { effects: decodeEffects(bytesOfBinary(change)).length, bytes: change.length };
}
