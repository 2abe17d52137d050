/** WAIT and WAITAOF. A write is on a majority's disks before its reply, so few calls must wait. */
import type { Bytes, Reply } from '@cashe/codec';
import { CommandError, integerOf } from '@cashe/commands';
import { type Later, type Timing, whenSettled } from '../client.js';
import type { Replication } from '../replication.js';
import type { PortCommand } from './subcommands.js';

const LOCAL_RANGE = 'ERR value is out of range, value must between 0 and 1';
const NEGATIVE = 'ERR value is out of range, must be positive';

/**
 * The writes are safe already, so a hung replica does not block a client for longer than this.
 * After 5 s, redis-py and go-redis would resend the pipeline that has those writes.
 */
const WAIT_MS_MAX = 4000;

export function waitCommands(replication: Replication): readonly PortCommand[] {
  const wait = (
    wanted: number,
    timeout: Bytes,
    replyOf: (count: number) => Reply,
  ): Reply | Later => {
    const timeoutMs = integerOf(timeout, 'ERR timeout is not an integer or out of range');
    if (timeoutMs < 0) throw new CommandError('ERR timeout is negative');
    const { guaranteedCount } = replication;
    if (wanted <= guaranteedCount) return replyOf(guaranteedCount);
    const waitMs = Math.min(timeoutMs || WAIT_MS_MAX, WAIT_MS_MAX);
    return whenSettled(replication.waitFor(wanted, waitMs).then(replyOf));
  };
  const timingFor = (wanted: Bytes): Timing =>
    Number(wanted) > replication.guaranteedCount ? 'alone' : 'deferred';
  return [
    {
      name: 'wait',
      group: 'generic',
      summary: 'Returns the number of followers that have every acknowledged write.',
      syntax: 'numreplicas timeout',
      arity: 3,
      timing: (args) => timingFor(args[1]!),
      inTransaction: 'queue',
      run: (_client, args) => wait(integerOf(args[1]!), args[2]!, (count) => count),
    },
    {
      name: 'waitaof',
      group: 'generic',
      summary: 'Returns 1 and the number of further disks with every acknowledged write.',
      syntax: 'numlocal numreplicas timeout',
      arity: 4,
      timing: (args) => timingFor(args[2]!),
      inTransaction: 'queue',
      run: (_client, args) => {
        if (![0, 1].includes(integerOf(args[1]!))) throw new CommandError(LOCAL_RANGE);
        const wanted = integerOf(args[2]!, NEGATIVE);
        if (wanted < 0) throw new CommandError(NEGATIVE);
        return wait(wanted, args[3]!, (count) => [1, count]);
      },
    },
  ];
}
