import { describe, expect, it } from '@jest/globals';
import { errorWith, granting } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

describe('commands without keys', () => {
  it('TIME returns the Unix time of the round', () => {
    const server = Object.assign(new ModelServer(), { nowMs: 2007 });
    expect(server.run('TIME')).toEqual(['1800000002', '7000']);
  });

  it('PUBLISH and SPUBLISH count subscribers and need write permission on the channel', () => {
    const server = new ModelServer();
    server.environment = { subscribers: (_channel, isSharded) => (isSharded ? 1 : 3) };
    server.authorizer = granting({ write: 'app:' });
    expect(server.run('PUBLISH', 'app:news', 'a')).toBe(3);
    expect(server.run('SPUBLISH', 'app:news', 'b')).toBe(1);
    expect(server.run('PUBLISH', 'other', 'c')).toEqual(errorWith('NOPERM'));
    expect(server.publications).toEqual([
      { kind: 'message', channel: 'app:news', message: 'a', isSharded: false },
      { kind: 'message', channel: 'app:news', message: 'b', isSharded: true },
    ]);
  });
});
