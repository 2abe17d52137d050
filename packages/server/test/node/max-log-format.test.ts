import { BASE_FORMAT, FORMAT_VERSION } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { cashe } from '../../../cli/test/support/command.js';
import { startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';

it('keeps the older format until the option is lifted, and never returns to it', async () => {
  const messages: string[] = [];
  const take = (message: string) => void messages.push(message);
  const options = {
    maxLogFormat: BASE_FORMAT,
    log: { error: take, warn: take, info: take, debug: take },
  };
  const cluster = await startRedisNodes(1, options);
  const status = async (...flags: string[]) =>
    (await cashe(['status', `--endpoint=${cluster.nodes[0].clientAddress}`, ...flags])).text;
  const restartWith = (maxLogFormat: number | undefined) => {
    options.maxLogFormat = maxLogFormat;
    return cluster.restart(cluster.nodes[0]);
  };
  try {
    expect(await status()).toContain(`can be undone: log format ${BASE_FORMAT} is kept by n0`);
    await restartWith(undefined);
    await until(() => messages.includes('membership record of this node updated'), 'the update');
    await restartWith(BASE_FORMAT);
    expect(await status()).not.toContain('undone');
    expect(JSON.parse(await status('--json'))[0].formatVersionMax).toBe(FORMAT_VERSION);
  } finally {
    await cluster.stop();
  }
});
