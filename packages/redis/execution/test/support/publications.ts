import { jest } from '@jest/globals';
import { ReplicaCommands } from '../../src/commands/replica-commands.js';

/** Until the mocks are restored, records the messages and events that each replica sends. */
export function spyOnPublications() {
  return jest.spyOn(ReplicaCommands.prototype, 'publish');
}
