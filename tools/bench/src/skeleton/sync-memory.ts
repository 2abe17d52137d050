/** Layout of the memory shared between the skeleton's log and its writer thread. */

/**
 * Indexes into the control array: the count of posted blocks, and the last block's offset and
 * length.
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
