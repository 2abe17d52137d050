import { Budgets } from '../../src/placement/budgets.js';

/** Keeps the nodes in this process from planning budgets, until the result is disposed. */
export function pausePlans(): Disposable {
  const { next } = Budgets.prototype;
  Budgets.prototype.next = () => 'wait';
  return {
    [Symbol.dispose]: () => {
      Budgets.prototype.next = next;
    },
  };
}
