// The tests with Prisma itself are in system/libraries.
import { types } from 'pg';
import { Attribution } from '../../src/pool/attribution.js';

it('counts a query only for its caller in a process without Prisma, whatever its options', () => {
  const [own, other] = [{ isRunning: true }, { isRunning: true }];
  const source = { currentLoad: () => own, runningLoads: () => [own, other] };
  const config = { text: 'SELECT $1', values: [1], rowMode: 'array', types };
  const loads = new Attribution(() => source).loadsOf(config, ['read'], false);
  expect(loads).toHaveLength(1);
  expect(loads[0]).toBe(own);
});
