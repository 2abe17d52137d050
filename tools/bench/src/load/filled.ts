export function filled(bytes: number): Uint8Array {
  return new Uint8Array(bytes).fill(120);
}
