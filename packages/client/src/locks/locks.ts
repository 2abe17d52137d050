/** A client's locks, elections and registrations. `connect` loads them, and an import does not. */
import { opFor } from '@cashe/codec/api';
import type { Core } from '@cashe/engine';
import type { LockWaitQueues } from '@cashe/engine/api';
import type { Calls } from '../calls/calls.js';
import { revisionIfFound } from '../keys/conversions.js';
import { keyTables } from '../keys/options.js';
import { Contender, type LockClient } from './contender.js';
import { Elections } from './election.js';
import { acquire, runHolding, tryToAcquire, type WaitLimits } from './lock.js';
import { lockOpsWith } from './lock-client.js';
import { LockMonitor } from './lock-monitor.js';
import type { Lock } from './options.js';
import { Registrations } from './registration.js';

interface LockParts {
  readonly core: Core;
  readonly calls: Calls;
  /** The monitor's background reads are not application calls, so they create no trace spans. */
  readonly untraced: Calls;
  readonly waitQueues: LockWaitQueues;
  readonly watch: ConstructorParameters<typeof Elections>[2];
  readonly onAcquired: () => void;
}

type Claim = ConstructorParameters<typeof Contender>[1];

export class Locks {
  readonly client: LockClient;
  readonly elections: Elections;
  readonly registrations: Registrations;
  readonly runHolding: typeof runHolding = runHolding;
  readonly #waitQueues: LockWaitQueues;

  constructor({ calls, core, onAcquired, untraced, waitQueues, watch }: LockParts) {
    this.client = {
      opsWith: (options) => lockOpsWith(core, calls, options),
      clusterId: () => core.status().clusterId,
      onAcquired,
      monitor: new LockMonitor(waitQueues.time, (key, timeoutMs) => {
        const options = { timeoutMs, failOpen: false };
        return untraced.single(keyTables.ttl, key, () => opFor.ttl(key), revisionIfFound, options);
      }),
    };
    this.elections = new Elections(this.client, waitQueues, watch);
    this.registrations = new Registrations(this.client, waitQueues);
    this.#waitQueues = waitQueues;
  }

  acquire(claim: Claim, limits: WaitLimits): Promise<Lock> {
    return acquire(this.#contender(claim), limits, this.#waitQueues);
  }

  tryToAcquire(claim: Claim, limits: WaitLimits): Promise<Lock | undefined> {
    return tryToAcquire(this.#contender(claim), limits);
  }

  #contender(claim: Claim): Contender {
    return new Contender(this.client, claim, this.#waitQueues.time);
  }
}
