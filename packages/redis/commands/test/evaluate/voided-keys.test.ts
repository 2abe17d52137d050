import { ModelServer } from '../support/model-server.js';

// A key that is being loaded is missing, so its deletion has no effect that could void the load.
it.each(['DEL a b c', 'UNLINK a b c', 'MSET a 1 b 2 c 3'])(
  '%s voids the load of each of its keys',
  (command) => {
    const server = new ModelServer();
    const voided = new Set();
    server.environment = { loads: { hasLoads: true, written: (key) => voided.add(key) } };
    server.run(...command.split(' '));
    expect(voided).toEqual(new Set(['a', 'b', 'c']));
  },
);
