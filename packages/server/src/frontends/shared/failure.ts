/**
 * How calls fail, whatever surface they came in on: a stable code, what became of the call (R29,
 * three outcomes), and a text. A surface adds how it tells that, and codes that only it has.
 */
import { CasheError, type CasheErrorCode, type CasheOutcome } from '@cashe/client/core';
import { type Code, type CodeName, codeName, Outcome } from '@cashe/codec';
import type { Calls } from '@cashe/host';

/** What a namespace says of its values is for the client alone. */
export type FailureCode = CodeName | Exclude<CasheErrorCode, 'INVALID_VALUE'>;

/** A call that ends with an error. */
export interface CallFailure<Code extends string = FailureCode> {
  readonly code: Code;
  readonly outcome: CasheOutcome;
  /** Names what was wrong and what is allowed. */
  readonly message: string;
  /** What was wrong, for programs, where the surface has a place for it. */
  readonly details?: Readonly<Record<string, unknown>>;
  /** When to ask again, where that is known. */
  readonly retryAfterMs?: number;
}

/** Thrown by what serves a call; anything else that is thrown there is a bug. */
export class CallError<Code extends string = FailureCode> extends Error {
  override readonly name = 'CallError';
  readonly failure: CallFailure<Code>;

  constructor(failure: CallFailure<Code>) {
    super(failure.message);
    this.failure = failure;
  }
}

/** The call was refused before anything was done. */
export function refused<Code extends string = FailureCode>(
  code: Code,
  message: string,
  details?: CallFailure['details'],
): CallError<Code> {
  const failure = { code, outcome: 'notCommitted', message } as const;
  return new CallError(details === undefined ? failure : { ...failure, details });
}

/** The call is wrong whoever serves it. */
export function invalidArgument(message: string, details?: CallFailure['details']): CallError {
  return refused('INVALID_ARGUMENT', message, details);
}

/** What was thrown by what served a call; undefined: it was a bug. */
export function failureOf(error: unknown): CallFailure | undefined {
  if (error instanceof CallError) return error.failure;
  return error instanceof CasheError ? failureOfOp(error) : undefined;
}

/** What an op in the node's own session failed with. */
export function failureOfOp({ code, outcome, message }: CasheError): CallFailure {
  // The text without the code in front, which has a place of its own.
  const text = message.replace(`${code}: `, '');
  return { code: code === 'INVALID_VALUE' ? 'INVALID_ARGUMENT' : code, outcome, message: text };
}

/** A refusal of the host. */
export function hostFailure(code: Code, outcome: Outcome, message: string): CallFailure {
  return { code: codeName(code), outcome: outcomeOf(outcome), message };
}

/** Absent means unknown (R29, three outcomes). */
function outcomeOf(outcome: Outcome): CasheOutcome {
  if (outcome === Outcome.COMMITTED) return 'committed';
  return outcome === Outcome.NOT_COMMITTED ? 'notCommitted' : 'unknown';
}

export type OutcomeText = 'committed' | 'not_committed' | 'unknown';

/** As trailers, headers and bodies spell them. */
export const outcomeTexts: Readonly<Record<CasheOutcome, OutcomeText>> = {
  committed: 'committed',
  notCommitted: 'not_committed',
  unknown: 'unknown',
};

/** Of a node that cannot serve anybody yet. */
export function notInCluster(calls: Pick<Calls, 'status'>): CallFailure {
  const { waitingFor } = calls.status();
  const reason = waitingFor === '' ? '' : `; it waits for ${waitingFor}`;
  const message = `this node does not serve yet${reason}`;
  return { code: 'UNAVAILABLE', outcome: 'notCommitted', message };
}

const shownCharactersMax = 80;

/** As much of what a caller sent as is shown to it again. */
export function shown(text: string): string {
  const cut = text.length > shownCharactersMax ? `${text.slice(0, shownCharactersMax)}…` : text;
  return JSON.stringify(cut);
}
