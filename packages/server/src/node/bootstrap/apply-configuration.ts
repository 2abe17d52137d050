/**
 * Submits a starting node's replicated options to the cluster.
 * See docs/reference/configuration.md#changing-a-running-cluster.
 */

import { isDeepStrictEqual } from 'node:util';
import { ACCESS_KEY, Code, type EditPosition, FeatureFormat, type Origin } from '@cashe/codec';
import {
  type AdminCall,
  type AdminResponse,
  type ConfigurationRequest,
  hashesOf,
  type Logger,
  mismatchError,
  type NodeCalls,
  omittedText,
} from '@cashe/host';
import { AdmissionError, type Pausing, pause } from './admission.js';
import {
  type Configured,
  configuredBy,
  type ReplicatedOptions,
  requestOf,
} from './configured-changes.js';
import { hiddenAfter, uncoveredKeys, withoutUncovered } from './hidden-values.js';
import { queryLeader } from './leader-query.js';
import type { Genesis } from './records.js';

interface Start {
  readonly options: ReplicatedOptions & { readonly id: string };
  readonly previous: Configured | undefined;
  readonly genesis: Genesis;
  readonly isNewMember: boolean;
  readonly nodeUid: string;
}

interface Ports {
  readonly calls: Pick<NodeCalls, 'admin' | 'serving' | 'groupsWith' | 'hold'>;
  readonly pausing: Pausing;
  readonly log: Pick<Logger, 'warn' | 'info'>;
  readonly record: (configured: Configured) => Promise<void>;
}

/** The rejections that a retry would repeat. */
const FINAL: readonly Code[] = [Code.INVALID_ARGUMENT];
const POLL_MS = 20;
const OVERRIDDEN = 'configured setting overridden by the cluster';
const UNCOVERED = 'configured value ignored, because an earlier start overrode it';

export class StartingConfiguration {
  /** Whether the cluster may reject the options, so that the node must not serve before `apply`. */
  readonly isPending: boolean;
  readonly #start: Start;
  readonly #ports: Ports;
  readonly #request: ConfigurationRequest;
  /** Whether the options are known to match the cluster, without asking its leader. */
  readonly #isSettled: boolean;

  /** Throws an AdmissionError if the policy lacks a list that it had at an earlier start. */
  constructor(start: Start, ports: Ports) {
    const { genesis, isNewMember, nodeUid, previous } = start;
    const options = withoutUncovered(start.options, previous);
    if (typeof options === 'string') throw new AdmissionError(options);
    for (const option of uncoveredKeys(options, previous?.hidden)) {
      ports.log.warn(UNCOVERED, { option, remedy: 'give the override again, or edit the value' });
    }
    const request = requestOf(options, previous, start);
    const lost = request.omitted.find((list) => previous?.access?.[list].length);
    if (lost !== undefined) throw new AdmissionError(omittedText(lost));
    const given = [...hashesOf(request).keys()];
    const initial = { genesis, settings: genesis.settings, policy: genesis.access };
    const isInitialMember = genesis.founders.some((one) => one.nodeUid === nodeUid);
    const isBootstrap = isNewMember && isInitialMember && !mismatchError(request, initial);
    const isDeclared = genesis.formatVersion >= FeatureFormat.declaredConfiguration;
    const hasNewGroups = ![1, previous?.groups].includes(options.keyGroups);
    const isEmpty = given.length === 0 && !hasNewGroups;
    this.#isSettled = isBootstrap || (isEmpty && (isNewMember || isDeclared));
    const edited = [...request.edited, ...(previous?.submitted ?? [])];
    const keys = given.filter((key) => previous === undefined || edited.includes(key));
    const awaited = {
      policy: keys.includes(ACCESS_KEY),
      settings: request.start === 'upgrade' || keys.some((key) => key !== ACCESS_KEY),
    };
    const hasGroupsEdit = previous !== undefined && hasNewGroups;
    this.isPending = !this.#isSettled && (awaited.policy || awaited.settings || hasGroupsEdit);
    if (this.isPending) ports.calls.hold.begin(awaited);
    [this.#start, this.#ports, this.#request] = [{ ...start, options }, ports, request];
  }

  /** Stores the options at once if the cluster need not be asked. Call this before `apply`. */
  async recordIfSettled(): Promise<void> {
    if (this.#isSettled) await this.#record(this.#request.seen);
  }

  /**
   * Resolves once this node's replica of the meta group has the options, and never if the node
   * stops first. Rejects with an AdmissionError if the cluster does not accept them.
   */
  async apply(): Promise<void> {
    if (this.#isSettled) return;
    const { calls, log } = this.#ports;
    await this.#checkGroups();
    await this.#recordSubmission();
    const verdict = await this.#send({ kind: 'declare', request: this.#request }, FINAL);
    if (verdict.result === 'rejected') throw new AdmissionError(verdict.message);
    if (verdict.result !== 'declared') throw new Error(`unexpected response ${verdict.result}`);
    const { changed, warnings } = verdict;
    if (changed.length > 0) {
      log.info('changed settings applied to the cluster', { settings: changed.join(', ') });
    }
    for (const difference of warnings) log.warn(OVERRIDDEN, { difference });
    const groups = this.#request.start === 'join' ? [] : [0, ...calls.groupsWith(undefined)];
    calls.hold.narrow(verdict, groups);
    await this.#until(() => !calls.hold.holds(0, true));
    await this.#record(verdict.seen);
  }

  /** 1 is the default, which asks for nothing. */
  async #checkGroups(): Promise<void> {
    const { genesis, options, previous } = this.#start;
    const given = options.keyGroups;
    if (given === 1 || given === (previous?.groups ?? genesis.groupCount - 1)) return;
    await this.#send({ kind: 'getSettings' });
    const shardCount = this.#ports.calls.groupsWith(undefined).length;
    if (given === shardCount) return;
    const difference = `is ${given}, but only a bootstrap reads it; the cluster has ${shardCount}`;
    if (previous === undefined) {
      this.#ports.log.warn(OVERRIDDEN, { difference: `cluster.groups ${difference}: remove it` });
      return;
    }
    throw new AdmissionError(
      `the changed cluster.groups ${difference}. To start this node, undo the change in its ` +
        "configuration or remove the option. Then add shards with 'cashe split'",
    );
  }

  /** Makes the next start wait for the cluster, even if the edit has been undone by then. */
  async #recordSubmission(): Promise<void> {
    const { options, previous } = this.#start;
    const submitted = [...new Set([...(previous?.submitted ?? []), ...this.#request.edited])];
    if (previous === undefined) return;
    // A value stays hidden until the cluster has accepted the start that uses it.
    const hidden = { ...previous.hidden, ...hiddenAfter(options, previous.hidden) };
    const before = [previous.submitted ?? [], previous.hidden ?? {}];
    if (isDeepStrictEqual([submitted, hidden], before)) return;
    await this.#ports.record({ ...previous, submitted, hidden });
  }

  async #record(seen: readonly EditPosition[]): Promise<void> {
    const { options, previous } = this.#start;
    const configured = configuredBy(options, previous, seen);
    if (!isDeepStrictEqual(configured, previous)) await this.#ports.record(configured);
  }

  #send(call: AdminCall, final: readonly Code[] = []): Promise<AdminResponse> {
    // The leader trusts a member to name the principal. The audit log shows this one.
    const origin: Origin = { principal: `admin/config.${this.#start.options.id}`, address: '' };
    return queryLeader(this.#ports.calls, origin, call, this.#ports.pausing, final);
  }

  /** Never resolves if the node stops first. */
  async #until(isDone: () => boolean): Promise<void> {
    const { pausing } = this.#ports;
    while (!isDone() && !pausing.signal.aborted) await pause(pausing, POLL_MS, pausing.signal);
    if (pausing.signal.aborted) await new Promise(() => undefined);
  }
}
