// What the SDK does when the leader leaves a command undone.
import { bytesOfBinary, decodeCommandRequest, encodeCommandResult, opFor } from '@cashe/codec';
import { createCommands } from '../src/commands/commands.js';
import { OwnWrites } from '../src/recipes/own-writes.js';

function scripted() {
  const sent = [];
  const core = {
    status: () => ({}),
    onStatus: () => undefined,
    submit: (caller, op) => {
      sent.push({ caller, request: decodeCommandRequest(op.value) });
      return {};
    },
  };
  const ownWrites = new OwnWrites(() => undefined);
  const ports = { core, ownWrites, time: { nowMs: () => 0 }, timeoutMs: 1000 };
  const respond = async (at, replies, missingScripts = []) => {
    const result = bytesOfBinary(encodeCommandResult({ replies, missingScripts }));
    sent[at].caller.onWritten(0, 0, true, true, { result });
    await new Promise(setImmediate);
  };
  return { commands: createCommands(ports, 'string'), ownWrites, sent, respond };
}

it('sends it again if later calls have used other keys', async () => {
  const { commands, ownWrites, respond } = scripted();
  const count = commands.incr('a');
  ownWrites.started(opFor.get('b'));
  await respond(0, []);
  await respond(1, [':1\r\n']);
  expect(await count).toBe(1);
});

it('sends the undone rest of a batch again, in order', async () => {
  const { commands, sent, respond } = scripted();
  const lengths = Promise.all(['a', 'b', 'c'].map((element) => commands.rpush('l', element)));
  await Promise.all([respond(0, [':1\r\n']), respond(1, []), respond(2, [])]);
  await Promise.all([respond(3, [':2\r\n']), respond(4, [':3\r\n'])]);
  expect(await lengths).toEqual([1, 2, 3]);
  expect(sent.map(({ request }) => request.units[0].commands[0][2]).join('')).toBe('abcbc');
});

it.each([
  ['a command', ({ commands }) => void commands.get('a')],
  ['an op', ({ ownWrites }) => ownWrites.started(opFor.get('a'))],
])('fails it instead of letting it overtake %s on its key', async (_, later) => {
  const client = scripted();
  const failure = client.commands.incr('a').catch((error) => error);
  later(client);
  await client.respond(0, []);
  expect(await failure).toMatchObject({ code: 'RESOURCE_EXHAUSTED', outcome: 'notCommitted' });
});

it('sends a large script with its first call, and later only on demand', async () => {
  const { commands, sent, respond } = scripted();
  const script = commands.defineScript(`return 1 --${'x'.repeat(2000)}`);
  const first = script();
  await respond(0, [':1\r\n']);
  const second = script();
  await respond(1, [], [sent[1].request.units[0].commands[0][1]]);
  await respond(2, [':2\r\n']);
  expect([await first, await second]).toEqual([1, 2]);
  expect(sent.map(({ request }) => request.scripts.length)).toEqual([1, 0, 1]);
});
