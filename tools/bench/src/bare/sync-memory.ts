/** Layout of the memory shared between the bare server's log and its writer thread. */

/**
 * Indexes into the shared control array. `JOB` counts the blocks handed to the writer thread.
 * `OFFSET` and `LENGTH` give the file position and size of the latest block.
 */
export const JOB: number = 0;
export const OFFSET: number = 1;
export const LENGTH: number = 2;
export const CONTROL_BYTES: number = 12;

export interface SyncWorkerData {
  readonly control: SharedArrayBuffer;
  readonly block: SharedArrayBuffer;
  readonly fd: number;
}
