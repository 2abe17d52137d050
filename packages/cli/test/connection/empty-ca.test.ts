import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, expect, it } from '@jest/globals';
import { callOptions } from '../../src/connection/call-options.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-ca-'));
afterAll(() => rmSync(directory, { recursive: true }));

it.each([
  ['is empty', ''],
  ['holds no certificate', '404 Not Found\n'],
])('the CLI and the SDK name a CA file that %s', async (reason, content) => {
  const ca = join(directory, 'ca.crt');
  writeFileSync(ca, content);
  const [port] = await freePorts(1);
  const message = new RegExp(`ca.crt:? ${reason}`);
  expect(() => callOptions({ tlsCa: ca })).toThrow(message);
  await expect(connect({ endpoints: [`127.0.0.1:${port}`], tls: { ca } })).rejects.toThrow(message);
});
