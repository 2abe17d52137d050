/** The message that the child process sends after each seed. */
export interface SeedReport {
  readonly seed: number;
  /** Total CPU time of the process. Unlike wall time, it barely depends on machine load. */
  readonly cpuMs: number;
  /** The failure message, or undefined if the run passed. */
  readonly failure: string | undefined;
}
