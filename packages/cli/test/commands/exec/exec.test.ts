import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { runHere } from '../../../src/main.js';
import { fakeIo } from '../../support/io.js';

const nodes = new RestNodes();
let endpoint = '';
beforeAll(async () => {
  endpoint = `--endpoint=${(await nodes.one()).clientAddress}`;
});
afterAll(() => nodes.stopAll());

async function exec(args, options = {}) {
  const io = fakeIo(options);
  const code = await runHere(['exec', endpoint, '--timeout=60000', ...args], io);
  return [code, io.out.join(''), ...io.errorLines];
}

it('prints replies, with exit codes for null and for errors', async () => {
  expect(await exec(['RPUSH', 'l', 'a', 'b\n\x1b[2J'])).toEqual([0, '2\n']);
  expect(await exec(['LRANGE', 'l', '0', '-1'])).toEqual([0, '1) "a"\n2) "b\\n\\u001b[2J"\n']);
  expect((await exec(['LINDEX', 'l', '1'], { terminal: true }))[1]).not.toContain('\x1b');
  expect(await exec(['--database=1', 'LPOP', 'l'])).toEqual([1, '(nil)\n']);
  expect(await exec(['GET', 'l'])).toEqual([5, '', expect.stringMatching(/^cashe: WRONGTYPE/)]);
  expect(await exec(['--', 'ZINCRBY', 'z', '-inf', 'm'])).toEqual([0, '-inf\n']);
});

it('passes binary data in and out', async () => {
  const stdin = Uint8Array.of(0xff, 0x22, 0);
  expect(await exec(['--stdin', 'HSET', 'h', 'f'], { stdin })).toEqual([0, '1\n']);
  expect(await exec(['HGET', 'h', 'f'])).toEqual([0, '\xff"\0']);
  expect(await exec(['HGETALL', 'h'])).toEqual([0, '1) "f" => "\\xff\\x22\\x00"\n']);
  expect(await exec(['--json', 'HGETALL', 'h'])).toEqual([
    0,
    '{"map":[["f",{"base64":"/yIA"}]]}\n',
  ]);
});

it('runs a transaction', async () => {
  const transaction = (line) => exec(['--transaction', ...line.split(' ')]);
  expect(await transaction('INCR n ; MGET n m')).toEqual([0, '1) 1\n2) 1) "1"\n   2) (nil)\n']);
  expect(await transaction('INCR n ; LLEN n')).toEqual([
    5,
    expect.stringMatching(/^1\) 2\n2\) \(error\) WRONGTYPE/),
    expect.stringContaining('the others have run'),
  ]);
  expect((await transaction('INCR n ;'))[0]).toBe(2);
});
