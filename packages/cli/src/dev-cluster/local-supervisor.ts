/**
 * Supervises the processes of the local cluster: start, restart after a crash, ordered shutdown.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { progressText } from '@cashe/codec';
import type { StatusResponse } from '@cashe/proto';
import type { ProcessExit, Subprocess } from '@cashe/server/runtime';
import { leaderOf } from '../commands/cluster/cluster-text.js';
import { openCluster } from '../connection/cluster-client.js';
import { startLocalNode } from './local-node.js';
import { clientAddress, type LocalNode, type LocalPlan } from './local-plan.js';
import { decideRestart, restartDefaults } from './restart-policy.js';

type Serving =
  | { readonly kind: 'serving'; readonly leaderId: string; readonly nodes: readonly LocalNode[] }
  | { readonly kind: 'notServing'; readonly reason: string }
  /** A signal arrived before the cluster was ready. */
  | { readonly kind: 'stopping' };

const pollMs = 100;
/** How often a slow startup prints what it is waiting for. */
const progressMs = 3_000;
const callTimeoutMs = 1_000;
/** Longer than the nodes' drain time of 10 s, so that they normally exit before being killed. */
const stopTimeoutMs = 15_000;

interface Slot {
  readonly node: LocalNode;
  process: Subprocess;
  restarts: number;
}

export class LocalCluster {
  /** Resolves if all nodes have exited without a stop request, and none will be restarted. */
  readonly allEnded: Promise<void>;
  readonly #plan: LocalPlan;
  readonly #command: string;
  readonly #print: (line: string) => void;
  readonly #slots: Slot[] = [];
  readonly #restarts: Set<NodeJS.Timeout> = new Set();
  #noteEnd: () => void = () => {};
  #hasServed = false;
  #stopping: Promise<void> | undefined;

  constructor(plan: LocalPlan, command: string, print: (line: string) => void) {
    this.#plan = plan;
    this.#command = command;
    this.#print = print;
    this.allEnded = new Promise((resolve) => {
      this.#noteEnd = () => {
        const runs = this.#slots.some((slot) => slot.process.isRunning);
        if (!runs && this.#restarts.size === 0) resolve();
      };
    });
  }

  start(): void {
    for (const node of this.#plan.nodes) {
      this.#slots.push({ node, process: this.#spawn(node), restarts: 0 });
    }
    for (const slot of this.#slots) this.#watch(slot);
  }

  #spawn(node: LocalNode): Subprocess {
    return startLocalNode(this.#command, node.args, (line) => {
      this.#print(`${node.id} | ${line}`);
    });
  }

  #watch(slot: Slot): void {
    const startedMs = performance.now();
    const onExit = (exit: ProcessExit): void => {
      if (this.#stopping !== undefined) return;
      this.#onUnexpectedEnd(slot, exit, performance.now() - startedMs);
      this.#noteEnd();
    };
    void slot.process.exited.then(onExit);
  }

  #onUnexpectedEnd(slot: Slot, exit: ProcessExit, ranMs: number): void {
    const { restarts } = slot;
    const decision = decideRestart(
      { ...exit, ranMs, hasServed: this.#hasServed, restarts },
      restartDefaults,
    );
    const how = exit.signal ?? `exit code ${exit.exitCode}`;
    this.#print(`${slot.node.id} | ended (${how}): ${decision.text}`);
    if (decision.kind === 'leave') return;
    slot.restarts = decision.restarts;
    const timer = setTimeout(() => {
      this.#restarts.delete(timer);
      slot.process = this.#spawn(slot.node);
      this.#watch(slot);
    }, restartDefaults.delayMs);
    this.#restarts.add(timer);
  }

  /** Waits until every running node is ready, and the leader completes a linearizable read. */
  async waitUntilServing(timeoutMs: number): Promise<Serving> {
    let deadline = performance.now() + timeoutMs;
    let reason = 'no node responds';
    let printedAtMs = performance.now();
    while (performance.now() < deadline) {
      if (this.#stopping !== undefined) return { kind: 'stopping' };
      const running = this.#slots.filter((slot) => slot.process.isRunning);
      if (running.length * 2 <= this.#slots.length) {
        return {
          kind: 'notServing',
          reason: 'a majority of the nodes ended; see above, and their logs',
        };
      }
      const nodes = running.map((slot) => slot.node);
      const state = await probe(nodes);
      if (state.kind === 'serving') {
        this.#hasServed = true;
        return { ...state, nodes };
      }
      if (state.isLoading === true) deadline = performance.now() + timeoutMs;
      reason = state.reason;
      if (performance.now() - printedAtMs > progressMs) {
        this.#print(`still starting: ${reason}`);
        printedAtMs = performance.now();
      }
      await sleep(pollMs);
    }
    return { kind: 'notServing', reason: `${reason} (waited ${timeoutMs} ms)` };
  }

  /** Stops the followers before the leader, to avoid an election. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stopInOrder();
    return this.#stopping;
  }

  async #stopInOrder(): Promise<void> {
    for (const timer of this.#restarts) clearTimeout(timer);
    this.#restarts.clear();
    const running = this.#slots.filter((slot) => slot.process.isRunning);
    const responses = await statusOf(running.map((slot) => slot.node));
    const leaderId = leaderOf(responses.flatMap(({ response }) => response ?? []))?.nodeId;
    const stopAll = async (slots: readonly Slot[]): Promise<void> => {
      await Promise.all(slots.map((slot) => slot.process.stop(stopTimeoutMs)));
    };
    await stopAll(running.filter((slot) => slot.node.id !== leaderId));
    await stopAll(running);
    this.#print('stopped');
  }

  kill(): void {
    for (const slot of this.#slots) void slot.process.kill();
  }
}

interface NodeStatus {
  readonly node: LocalNode;
  /** Undefined if the node did not respond in time. */
  readonly response: StatusResponse | undefined;
}

function statusOf(nodes: readonly LocalNode[]): Promise<NodeStatus[]> {
  return Promise.all(
    nodes.map(async (node): Promise<NodeStatus> => {
      const api = openCluster([clientAddress(node)], { timeoutMs: callTimeoutMs });
      try {
        return { node, response: await api.status() };
      } catch {
        return { node, response: undefined }; // The node is still starting, or is stopping.
      } finally {
        api.close();
      }
    }),
  );
}

type Probe =
  | { readonly kind: 'serving'; readonly leaderId: string }
  | { readonly kind: 'notYet'; readonly reason: string; readonly isLoading?: boolean };

async function probe(nodes: readonly LocalNode[]): Promise<Probe> {
  const notYet = (reason: string): Probe => ({ kind: 'notYet', reason });
  const reports = await statusOf(nodes);
  for (const { node, response } of reports) {
    const step = response?.groups.length === 0 ? response.steps[0] : undefined;
    if (step === undefined) continue;
    return { kind: 'notYet', reason: `${node.id} is ${progressText(step)}`, isLoading: true };
  }
  const responses: StatusResponse[] = [];
  for (const { node, response } of reports) {
    if (response === undefined) return notYet(`${node.id} is not listening yet`);
    if (response.waitingFor !== '')
      return notYet(`${node.id} is waiting for ${response.waitingFor}`);
    responses.push(response);
  }
  const leader = leaderOf(responses);
  const leading = nodes.find((node) => node.id === leader?.nodeId);
  if (leading === undefined) return notYet('no leader is known');
  const api = openCluster([clientAddress(leading)], { timeoutMs: callTimeoutMs });
  try {
    await api.listMembers();
    return { kind: 'serving', leaderId: leading.id };
  } catch (error) {
    return notYet(error instanceof Error ? error.message : String(error));
  } finally {
    api.close();
  }
}
