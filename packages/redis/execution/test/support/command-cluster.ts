/** A simulated cluster of hosts that serve Redis commands. */
import type { ScriptEngine } from '@cashe/commands';
import { grouped as groupedHosts } from '../../../../core/host/test/support/groups.js';
import {
  HostCluster,
  type HostClusterOptions,
} from '../../../../core/host/test/support/host-cluster.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { redisExecutors } from '../../src/index.js';
import { spinScripts } from './spin-scripts.js';

interface Options extends HostClusterOptions {
  /** Gives the nodes the script engine of spin-scripts.ts. */
  readonly hasScripts?: boolean;
  /** Replaces that engine. `block` keeps the node busy. */
  readonly scripts?: (block: (ms: number) => void) => ScriptEngine;
}

export function startCluster(options: Options = {}): Promise<HostCluster> {
  return HostCluster.start(withCommands(options));
}

/** Starts two shards besides the meta group. */
export function grouped(options: Options = {}): ReturnType<typeof groupedHosts> {
  return groupedHosts(withCommands(options));
}

/** The replica's role in two-phase commit. */
export function spansOf(replica) {
  return replica.executor.replica.spans;
}

function withCommands(options: Options): HostClusterOptions {
  const scripts = options.hasScripts ? spinScripts : options.scripts;
  const executorsOf = (node: SimNode) =>
    redisExecutors({
      scripts: scripts?.((ms) => node.block(ms)),
      pubsub: {
        get wantsEvents() {
          return node.wantsEvents;
        },
        subscribers: () => 0,
        publish: (publications) => void node.published.push(...publications),
        keyChanged: () => undefined,
        reportGap: () => void node.publishGaps++,
      },
    });
  return { ...options, executorsOf };
}
