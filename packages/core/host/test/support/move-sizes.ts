import { jest } from '@jest/globals';
import { MoveSize } from '../../src/placement/move-size.js';

/** Lets a test choose how many slots migrate next, in all nodes of its process. 0 stalls them. */
export function controlMoves(slots: () => number) {
  return jest.spyOn(MoveSize.prototype, 'begin').mockImplementation(slots);
}
