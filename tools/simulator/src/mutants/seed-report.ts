/** What the process that runs seeds tells of each. */
export interface SeedReport {
  readonly seed: number;
  /** Processor time of the process so far, ms: a busy machine changes it little. */
  readonly cpuMs: number;
  /** What the simulator says; undefined: the run passed. */
  readonly failure: string | undefined;
}
