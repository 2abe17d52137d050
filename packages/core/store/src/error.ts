/**
 * Thrown for input that only corruption, a newer format or a bug can explain. The state machine may
 * be partially updated and must not be used again, so the node stops.
 */
export class StateMachineError extends Error {
  override readonly name = 'StateMachineError';
}
