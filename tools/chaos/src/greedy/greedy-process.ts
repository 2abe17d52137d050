/**
 * Runs the greedy client in a child process and collects its statistics. The client takes all the
 * server resources it can get, to test per-client quotas.
 */
import { createHash, randomBytes } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { type ClusterProcess, Subprocess, setFirstAccess } from '@cashe/bench';
import { Verb } from '@cashe/proto';
import type { GreedyStats } from './greedy-stats.js';

// This path resolves from both src/ (in tests) and dist/.
const workerFile = fileURLToPath(new URL('../../dist/greedy/greedy-worker.js', import.meta.url));
const accessTimeoutMs = 10_000;

export class GreedyProcess {
  readonly #process: Subprocess;
  #stats: GreedyStats | undefined;

  private constructor(address: string, token: string, everyMs: number) {
    this.#process = Subprocess.node([workerFile, token, address, String(everyMs)]);
    this.#process.child.on('message', (stats: GreedyStats) => {
      this.#stats = stats;
    });
  }

  /**
   * Connects the client to the first node, with a token that may write only `greedy/` keys. All
   * other clients keep full access.
   */
  static async start(cluster: ClusterProcess, everyMs: number): Promise<GreedyProcess> {
    const token = randomBytes(24).toString('hex');
    const sha256 = createHash('sha256').update(token).digest('hex');
    const all = [Verb.READ, Verb.WRITE, Verb.ADMIN].map((verb) => ({ verb, prefix: '' }));
    const policy = {
      roles: [
        { name: 'all', grants: all },
        { name: 'own', grants: [{ verb: Verb.WRITE, prefix: 'greedy/' }] },
      ],
      bindings: [
        { principal: 'anonymous', role: 'all' },
        { principal: 'token/greedy', role: 'own' },
      ],
      tokens: [{ name: 'greedy', sha256 }],
    };
    const leader = await cluster.leader();
    await setFirstAccess(leader.clientAddress, policy, accessTimeoutMs);
    return new GreedyProcess(cluster.node(0).clientAddress, token, everyMs);
  }

  /** Undefined until the first report arrives. */
  get stats(): GreedyStats | undefined {
    return this.#stats;
  }

  get hasEnded(): boolean {
    return !this.#process.isRunning;
  }

  /** Resolves when the process has ended. */
  async stop(): Promise<void> {
    await this.#process.kill();
  }
}
