/**
 * Runs `cashe dev`: starts server processes, waits until the cluster serves, prints commands to
 * try, restarts nodes that crash, and stops them on Ctrl-C.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describeFailure } from '@cashe/server/calls';
import { greeting, type LocalOptions, localPlan, welcome } from './local-plan.js';
import { LocalCluster } from './local-supervisor.js';
import { firstTakenPort, redisPorts, restPorts } from './ports.js';

const serveTimeoutMs = 120_000;
const secondSignalMs = 500;

/** Resolves to the exit code once the nodes have stopped. */
export async function runLocalCluster(options: LocalOptions): Promise<number> {
  try {
    return await run(options);
  } catch (error) {
    printError(describeFailure(error).line);
    return 1;
  }
}

const printError = (line: string): void => {
  process.stderr.write(`local cluster: ${line}\n`);
};

async function run(options: LocalOptions): Promise<number> {
  const redis = await redisPorts(options);
  const rest = await restPorts(options, redis);
  const plan = localPlan(options, redis, rest);
  const launcher = process.env['npm_lifecycle_event'] === 'start' ? 'npm start --' : 'cashe dev';
  const otherPort = options.basePort === 3100 ? 3200 : 3100;
  // Checked first, because a running cluster's nodes read the founders file when they restart.
  for (const { id } of plan.nodes) {
    const path = join(options.dataDir, id);
    if (!existsSync(path)) continue;
    const pid = await (await import('@cashe/server/process')).lockHolder(path);
    if (pid === undefined) continue;
    const second = `${launcher} --base-port ${otherPort} --data-dir data/other`;
    printError(`${path} is in use by process ${pid}; stop that cluster, or run: ${second}`);
    return 1;
  }
  const ports = plan.nodes.flatMap((node) => [node.clientPort, node.raftPort]);
  const taken = await firstTakenPort(ports);
  if (taken !== undefined) {
    printError(`port ${taken} is in use; free it or run: ${launcher} --base-port ${otherPort}`);
    return 1;
  }
  const takenRedis = await firstTakenPort(plan.nodes.flatMap((node) => node.redisPort ?? []));
  if (takenRedis !== undefined) {
    printError(`port ${takenRedis} is in use; free it or choose another --redis-port`);
    return 1;
  }
  const takenRest = await firstTakenPort(rest);
  if (takenRest !== undefined) {
    printError(`port ${takenRest} is in use; free it or choose another --rest-port`);
    return 1;
  }
  mkdirSync(options.dataDir, { recursive: true });
  writeFileSync(plan.foundersFile, plan.foundersJson);
  const command = fileURLToPath(new URL('../../bin/cashe.mjs', import.meta.url));
  const print = (line: string): void => {
    process.stdout.write(`${line}\n`);
  };
  const cluster = new LocalCluster(plan, command, print);
  const stopped = stopOnSignal(cluster, print);
  print(greeting(options));
  cluster.start();
  const serving = await cluster.waitUntilServing(serveTimeoutMs);
  if (serving.kind === 'serving')
    print(welcome(serving.nodes, serving.leaderId, options, sdkName()));
  if (serving.kind === 'notServing') {
    printError(`the cluster did not become ready: ${serving.reason}`);
    await cluster.stop();
    return 1;
  }
  return Promise.race([stopped, cluster.allEnded.then(() => 1)]);
}

/** Resolves with the exit code when Ctrl-C (or SIGTERM) has stopped the nodes. */
function stopOnSignal(cluster: LocalCluster, print: (line: string) => void): Promise<number> {
  return new Promise((resolve, reject) => {
    let firstMs: number | undefined;
    const handle = (): void => {
      if (firstMs === undefined) {
        firstMs = performance.now();
        print('\nstopping: followers first, then the leader (Ctrl-C again kills)');
        cluster.stop().then(() => resolve(0), reject);
      } else if (performance.now() - firstMs > secondSignalMs) {
        cluster.kill();
        resolve(130);
      }
    };
    process.on('SIGINT', handle);
    process.on('SIGTERM', handle);
    process.on('SIGHUP', handle);
  });
}

/**
 * The package name to import the SDK from. In an installation from git that is the name under
 * which the root package was installed, because it bundles and re-exports the SDK.
 */
function sdkName(): string {
  const bundle = /\/((?:@[^/]+\/)?[^/]+)\/dist\/node_modules\/@cashe\//.exec(import.meta.url);
  return bundle?.[1] ?? '@cashe/client';
}
