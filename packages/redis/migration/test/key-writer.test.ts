import { decodeReply } from '@cashe/codec';
import { ModelServer } from '../../commands/test/support/model-server.js';
import { KeyWriter } from '../src/destination/key-writer.js';

/** Restores a list with `ifAbsent`. An application creates the key before request `raceAt`. */
async function restore(raceAt) {
  const server = new ModelServer();
  let requests = 0;
  const write = async (unit) => {
    if (++requests === raceAt) server.run('RPUSH', 'list', 'live');
    return decodeReply(server.send([unit]).replies[0]);
  };
  const staging = {
    valueBytesMax: Infinity,
    shared: (work) => work(),
    acquire: () => 'copy',
    release: () => undefined,
  };
  const writer = new KeyWriter({ write }, 0, { key: 'list' }, { staging, ifAbsent: true });
  await writer.write({ name: 'RPUSH', items: [['restored']] });
  const outcome = await writer.finish();
  const list = server.run('LRANGE', 'list', 0, -1);
  return { outcome, list, keys: [...server.keys.keys()], requests };
}

it('keeps a key that an application creates at any step of a restore of absent keys', async () => {
  const { requests, ...undisturbed } = await restore(undefined);
  expect(undisturbed).toEqual({ outcome: 'written', list: ['restored'], keys: ['list'] });
  for (let raceAt = 1; raceAt <= requests; raceAt++) {
    expect(await restore(raceAt)).toMatchObject({
      outcome: 'kept',
      list: ['live'],
      keys: ['list'],
    });
  }
});
