/** Memory that the skeleton's log shares with the thread that writes it. */

/** Places in the control numbers: how many blocks were posted, and where the last one goes. */
export const JOB: number = 0;
export const OFFSET: number = 1;
export const LENGTH: number = 2;
export const CONTROL_BYTES: number = 12;

export interface SyncWorkerData {
  readonly control: SharedArrayBuffer;
  readonly block: SharedArrayBuffer;
  readonly fd: number;
}
