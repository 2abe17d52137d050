import { describe, expect, it } from '@jest/globals';
import { nodeScheduler } from '../../src/platform/node-ports.js';

const nextPass = (): Promise<void> => new Promise(nodeScheduler().defer);

describe('what is to run soon', () => {
  it('runs behind all continuations of its callback, and before what was deferred', async () => {
    const { defer, soon } = nodeScheduler();
    const order: string[] = [];
    defer(() => order.push('deferred'));
    soon?.(() => order.push('soon'));
    for (let depth = 0; depth < 20; depth++) await undefined;
    order.push('continuation');
    await nextPass();
    expect(order).toEqual(['continuation', 'soon', 'deferred']);
  });

  it('does so once in each pass of the loop: who asks again and again starves nobody', async () => {
    const { soon } = nodeScheduler();
    let runs = 0;
    const again = (): void => {
      if (++runs < 100) soon?.(again);
    };
    soon?.(again);
    await nextPass();
    expect(runs).toBe(1);
    runs = 100;
  });
});
