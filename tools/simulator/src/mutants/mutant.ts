/** A source edit. `find` must match exactly one place in the sources, ignoring white space. */
export interface Exchange {
  readonly find: string;
  readonly put: string;
}

/** A deliberate bug, used to verify that the simulator or a test detects it. */
export interface Mutant extends Exchange {
  readonly name: string;
  /** The incorrect behaviour that the mutant causes. */
  readonly breaks: string;
  /** A second edit, for when two independent guards each prevent the bug. */
  readonly also?: Exchange;
  /** The test that kills the mutant: its title, or a fragment that occurs in only one test file. */
  readonly test: string;
  /** False if the simulator does not run this code, so only a test can kill the mutant. */
  readonly isSimulated?: boolean;
}
