/** A count with its noun in the right number, as in `1 node` and `3 nodes`. */
export function quantity(count: number, one: string, many: string = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
