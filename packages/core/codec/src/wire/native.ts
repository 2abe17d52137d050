/**
 * The only platform API that the pure packages use: the deterministic functions of Node's Buffer,
 * which are several times as fast as JavaScript loops. The methods accept any Uint8Array as `this`.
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
