/** `npm run bench -- shrink`: a cluster that grew and shrank, next to one that never grew. */

import { tmpdir } from 'node:os';
import { Role } from '@cashe/proto';
import { growTo, shrinkTo } from '../cluster/balance.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import type { NodeProcess } from '../cluster/node-process.js';
import { waitUntil } from '../cluster/wait-until.js';
import { parseCommand, runCommand, secondsOf, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { LoadProcess } from '../load/load-process.js';
import { profile } from '../rounds/profile.js';
import { costTable, rateTable, systemRatio } from '../rounds/report.js';
import { runRounds } from '../rounds/rounds.js';
import type { Trial } from '../rounds/trial.js';

const usage = `usage: npm run bench -- shrink [options]

Grows three nodes to six and shrinks them again. Then compares their throughput, in alternating
rounds, with that of three nodes that never grew.

  --seconds N         duration of each run; default 0.7
  --warm-up N         warm-up seconds per op and cluster; default 10
  --rounds N          default 21
  --profile DIR       also writes and summarizes the CPU profiles of the clients and leaders`;

const size = 3;
const valueBytes = 64;
const callers = 400;
const leaderTimeoutMs = 10_000;

interface Side {
  readonly system: string;
  readonly cluster: ClusterProcess;
  readonly load: LoadProcess;
}

function trialOf({ cluster, load, system }: Side, op: 'set' | 'get'): Trial {
  const nodes = cluster.nodes.slice(0, size);
  const leader = (): Promise<NodeProcess> =>
    waitUntil('the leader of the keys', leaderTimeoutMs, async () => {
      const all = await Promise.all(nodes.map((_, index) => cluster.status(index)));
      return nodes.find((_, index) =>
        all[index]?.groups.some(({ entries, role }) => role === Role.LEADER && entries > 0),
      );
    });
  const run: Trial['run'] = (seconds) => load.run({ op, callers, valueBytes, seconds });
  return { caseName: op, system, servers: { nodes, leader }, client: load, run };
}

async function run(args: readonly string[]): Promise<number> {
  const options = {
    seconds: { type: 'string', default: '0.7' },
    'warm-up': { type: 'string', default: '10' },
    rounds: { type: 'string', default: '21' },
    profile: { type: 'string' },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  const say = (text: string): boolean => process.stdout.write(`${text}\n\n`);
  const plan = {
    seconds: secondsOf('seconds', values.seconds),
    warmupSeconds: secondsOf('warm-up', values['warm-up']),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
  };
  say(values.help ? usage : machineText(describeMachine(tmpdir())));
  if (values.help) return 0;
  const sides: Side[] = [];
  try {
    for (const [system, largest] of Object.entries({ Shrunk: 2 * size, 'Never grew': size })) {
      const [cluster, load] = [await ClusterProcess.start({ size }), new LoadProcess([])];
      sides.push({ system, cluster, load });
      // The client stays connected, so that it has to follow the splits and merges.
      await load.connect(cluster.endpoints);
      await load.fill(valueBytes);
      await growTo(cluster, largest);
      await load.fill(valueBytes);
      if (largest > size) await shrinkTo(cluster, size);
    }
    const trials = (['set', 'get'] as const).flatMap((op) => sides.map((one) => trialOf(one, op)));
    const series = await runRounds(trials, plan);
    say(rateTable(series, [systemRatio('Shrunk', 'Never grew')]));
    say(costTable(series));
    for (const trial of trials) {
      if (values.profile) say((await profile(trial, plan.seconds, values.profile)).join('\n\n'));
    }
  } finally {
    for (const { cluster, load } of sides) {
      await load.stop();
      await cluster.stop('kill');
    }
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('shrink', usage, () => run(args));
}
