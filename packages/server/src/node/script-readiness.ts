/**
 * Starts this node's Lua interpreter as soon as any member runs scripts. Starting takes long enough
 * to cost a new leader its term, so it must not wait until the node leads. Nodes of a cluster that
 * uses no scripts never pay for it.
 */
import { byNode, type Calls, type Logger } from '@cashe/host';
import type { LuaEngine } from '@cashe/lua';
import type { Relay, RelayHandler } from '../wire/relay.js';

const START_MS_MAX = 3000;

interface ScriptReadinessOptions {
  readonly calls: Pick<Calls, 'status' | 'pause' | 'onServing'>;
  readonly relay: Relay;
  readonly log: Logger;
  readonly engine: Pick<LuaEngine, 'warmUp' | 'onStarted'>;
}

export class ScriptReadiness {
  readonly #options: ScriptReadinessOptions;
  #areUsed = false;

  constructor(options: ScriptReadinessOptions) {
    this.#options = options;
    options.engine.onStarted = () => this.#onStarted();
    // A node that was down or cut off has missed the announcement.
    options.calls.onServing((isServing) => {
      if (isServing) this.#exchange();
    });
  }

  #onStarted(): void {
    if (this.#areUsed) return;
    this.#areUsed = true;
    this.#exchange();
  }

  /** Serves the exchange of another node, and passes all other relayed calls to `others`. */
  serving(others: RelayHandler): RelayHandler {
    return (call, origin, from, sink) => {
      if (call.$case !== 'scripts') return others(call, origin, from, sink);
      if (call.value.areUsed) this.#prepare();
      sink.write({ $case: 'scripts', value: { areUsed: this.#areUsed } }, () => sink.end());
    };
  }

  #exchange(): void {
    const { calls, relay } = this.#options;
    const { nodeId: ownId, members } = calls.status();
    for (const { nodeId } of members) {
      if (nodeId === ownId) continue;
      relay(nodeId, { $case: 'scripts', value: { areUsed: this.#areUsed } }, byNode(ownId), {
        write: (response, written) => {
          if (response.$case === 'scripts' && response.value.areUsed) this.#prepare();
          written();
        },
        end: () => undefined,
        onClosed: () => undefined,
      });
    }
  }

  #prepare(): void {
    if (this.#areUsed) return;
    this.#areUsed = true;
    const { calls, log, engine } = this.#options;
    calls.pause({ reason: 'lua', msMax: START_MS_MAX }, () => {
      try {
        engine.warmUp();
        log.info('Lua started, because the cluster uses scripts');
      } catch (error) {
        log.error('Lua could not start', { error });
      }
    });
  }
}
