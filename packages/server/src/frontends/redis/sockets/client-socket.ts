/** The part of `net.Socket` that the Redis port uses. The socket may be on an I/O thread. */
export interface ClientSocket {
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly writable: boolean;
  readonly writableEnded: boolean;
  readonly writableLength: number;
  write(data: string | Uint8Array, encoding: 'latin1', done?: WriteDone): void;
  /** Only with an I/O thread: writes bytes that the caller may reuse at once. */
  writeCopy?(bytes: Uint8Array, done?: WriteDone): void;
  cork?(): void;
  uncork?(): void;
  end(): void;
  destroy(): void;
  pause(): this;
  resume(): this;
  isPaused(): boolean;
  setTimeout(ms: number): this;
  /** A string has one character per byte. */
  on(event: 'data', listener: (chunk: Buffer | string) => void): this;
  on(event: 'end' | 'timeout' | 'close', listener: (nothing: unknown) => void): this;
  once(event: 'finish' | 'close', listener: () => void): this;
}

export type WriteDone = (error?: Error | null) => void;

export interface ClientIdentity {
  /** `address:port` */
  readonly remote: string;
  /** The principal in the verified client certificate. */
  readonly principal: string | undefined;
  /** When that certificate expires, in Unix ms. */
  readonly expiryMs: number | undefined;
}
