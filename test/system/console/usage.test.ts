// The console's picture of the memory, and its list of clients.
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import {
  type RedisNodes,
  startRedisNodes,
} from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, markup, numbered, openConsole, PHONE } from './browser.js';

jest.setTimeout(180_000);

const markupPrefix = '<img src=x><b>bold';
/** Each prefix's percentage of the keys, which all have the same size. */
const shares = {
  'sess:*': 60,
  'user:*:cart': 20,
  'page:*': 10,
  [`${markupPrefix}:*`]: 7,
  'rate:*': 3,
};
let cluster: RedisNodes;
let sdk: Awaited<ReturnType<typeof connect>>;
let tab: ConsoleTab;

beforeAll(async () => {
  cluster = await startRedisNodes(1, { rest: '127.0.0.1:0' });
  sdk = await connect({ endpoints: [cluster.nodes[0]!.clientAddress], clientName: markup });
  for (const [pattern, percent] of Object.entries(shares)) {
    const keys = numbered(10 * percent, (at) => pattern.replace('*', String(at)));
    await Promise.all(keys.map((key) => sdk.set(key, 'x'.repeat(500 - key.length))));
  }
  tab = await openConsole(cluster.nodes[0]?.restAddress);
});

afterAll(async () => {
  await tab?.close();
  await sdk?.close();
  await cluster?.stop();
});

it('draws each prefix with its share of the area, and shows names as text', async () => {
  const { expectAccessible, open, page, region, sees } = tab;
  await open('usage');
  await sees('Estimated from 1,000 of 1,000 keys');
  await sees(markup, region('Clients'));
  const map = page.getByRole('img', { name: 'Memory by prefix' });
  const areaOf = async (part: typeof map): Promise<number> => {
    const { height, width } = (await part.boundingBox())!;
    return height * width;
  };
  for (const [pattern, percent] of Object.entries(shares)) {
    const tile = map.locator('.tile', { hasText: pattern });
    expect((100 * (await areaOf(tile))) / (await areaOf(map))).toBeCloseTo(percent, 0);
  }
  await tab.expectNoMarkup();
  await expectAccessible();
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize(PHONE);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
  await expectAccessible();
  await region('Prefixes').getByRole('link', { name: 'user:*:cart' }).click();
  await sees(/user:\d+:cart/);
  expect(tab.incidents).toEqual([]);
});
