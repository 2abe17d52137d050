import * as main from '@cashe/proto';
import * as data from '@cashe/proto/data';

/** Every method of the client port that has a stub, such as `cashe.v1.KV/Get`, sorted. */
export const servedMethods: readonly string[] = Object.entries({ ...main, ...data })
  .filter(([name]) => name.endsWith('Service') && name !== 'RaftService')
  .flatMap(([, service]) => Object.values(service).map(({ path }) => path.slice(1)))
  .sort();
