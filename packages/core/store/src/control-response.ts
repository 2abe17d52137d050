import { Code, type ControlOp } from '@cashe/codec';

/** The result of an entry's control op. The message must be deterministic, like all of `apply`. */
export interface ControlResponse {
  readonly code: Code;
  readonly message: string;
}

export const controlDone: ControlResponse = Object.freeze({ code: Code.OK, message: '' });

/**
 * Control ops that do not change cluster metadata (nodes, placement, settings or access policy).
 */
const dataControlKinds: ReadonlySet<ControlOp['kind'] | undefined> = new Set([
  undefined,
  'openSession',
  'closeSession',
  'moveSlots',
  'moveKeys',
  'setBudget',
  'markLeases',
]);

export function isMeta(control: ControlOp | undefined): boolean {
  return !dataControlKinds.has(control?.kind);
}

export function rejected(message: string): ControlResponse {
  return { code: Code.INVALID_ARGUMENT, message };
}
