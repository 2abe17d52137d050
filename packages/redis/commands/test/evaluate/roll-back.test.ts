import { transaction } from '../support/expectations.js';
import { ModelServer } from '../support/model-server.js';

it('a command after an aborted part gets neither its writes nor the memory that it freed', () => {
  const server = new ModelServer();
  server.run('set', 'large', 'x'.repeat(5_000));
  server.run('rpush', 'list', 'a');
  server.view = { bytesLeft: 1_000 };
  const part = transaction('DEL large', 'RPUSH list b');
  expect(server.runAfterAborted(part, 'rpush', 'list', 'c')).toBe(2);
  expect(server.runAfterAborted(part, 'set', 'new', 'x'.repeat(3_000))).toBeUndefined();
});
