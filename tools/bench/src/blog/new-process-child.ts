/** An instance in a process of its own, which serves its parent's reads. */
import { once } from 'node:events';
import type { AppName, Page, PageName } from './application.js';
import { openPool, withCashe } from './instances.js';

export interface Setup {
  readonly app: AppName;
  readonly url: string;
  readonly endpoint: string;
  readonly poolSize: number;
}

export interface ReadRequest {
  readonly serial: number;
  readonly name: PageName;
  readonly id: number;
}

export interface ReadResponse {
  readonly serial: number;
  readonly page: Page;
  readonly isHit: boolean;
}

process.once('disconnect', () => process.exit());
const [{ app, url, endpoint, poolSize }] = (await once(process, 'message')) as [Setup];
const instance = await withCashe(app, openPool(url, poolSize), endpoint);
process.on('message', async ({ serial, name, id }: ReadRequest) => {
  process.send!({ serial, ...(await instance.read(name, id)) } satisfies ReadResponse);
});
process.send!('ready');
