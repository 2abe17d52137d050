import { jest } from '@jest/globals';
import { TestNode } from '../../src/node.js';

/** Has test clusters await `delay` before each request, until Jest's mocks are restored. */
export function delayRequests(delay: () => Promise<unknown> | undefined): void {
  const { handle } = TestNode.prototype;
  jest.spyOn(TestNode.prototype, 'handle').mockImplementation(function (request, address, link) {
    const respond = () => handle.call(this, request, address, link);
    const delayed = delay()?.then(() => respond().map(link.send));
    return delayed === undefined ? respond() : [];
  });
}
