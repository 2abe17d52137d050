import * as fc from 'fast-check';

/** `fc.assert` for synchronous properties, typed so that the linter sees no floating promise. */
export function holds<T>(property: fc.IProperty<T>, parameters?: fc.Parameters<T>): void {
  void fc.assert(property, parameters);
}
