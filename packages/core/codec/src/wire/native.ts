/**
 * The only platform APIs that the pure packages use: TextDecoder, and the deterministic functions
 * of Node's Buffer, which are several times as fast as JavaScript loops. Buffer's methods accept
 * any Uint8Array as `this`.
 */
interface NativeBuffer {
  allocUnsafe(bytes: number): Uint8Array;
  byteLength(text: string): number;
  from(text: string): Uint8Array;
  readonly prototype: {
    utf8Slice(this: Uint8Array, start: number, end: number): string;
    latin1Slice(this: Uint8Array, start: number, end: number): string;
    latin1Write(this: Uint8Array, text: string, start: number, length: number): number;
  };
}

declare const Buffer: NativeBuffer;

export const nativeBuffer: NativeBuffer = Buffer;

declare const TextDecoder: new (
  encoding: string,
  options: { readonly fatal: boolean },
) => { decode(bytes: Uint8Array): string };

/** Drops a byte order mark. Invalid bytes throw if `fatal` is set, and otherwise become U+FFFD. */
export function nativeDecode(bytes: Uint8Array, encoding: string, fatal: boolean): string {
  return new TextDecoder(encoding, { fatal }).decode(bytes);
}
