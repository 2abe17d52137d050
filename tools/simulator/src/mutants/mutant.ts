/** Code that exists in one place of the sources; only the amount of white space may differ. */
export interface Exchange {
  readonly find: string;
  readonly put: string;
}

/** A deliberate bug, of one place if that is enough, to learn which checks see it. */
export interface Mutant extends Exchange {
  readonly name: string;
  /** What the system does wrong with it. */
  readonly breaks: string;
  /** The known bug (B17), rule (R14) or section of the paper it stands for. */
  readonly standsFor: string;
  /** Where two guards hold alone: the other one. */
  readonly also?: Exchange;
  /** The ordinary test that fails with it: its name, or a part that no other test file holds. */
  readonly test?: string;
  /** False: the simulator does not run this code, so no seed can see it. */
  readonly isSimulated?: boolean;
}
