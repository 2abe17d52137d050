/**
 * The key groups by which a client routes. Shards redirect calls, so outdated groups only cost
 * round trips. Calls keep their order by slot, so new groups are adopted when none is pending.
 */
import { CodecError, KeyGroups, noKeyGroups } from '@cashe/codec';
import type { CallLedger } from './call-ledger.js';

export class KnownKeyGroups {
  latest: KeyGroups = noKeyGroups;
  readonly #ledger: Pick<CallLedger, 'openOps'>;
  #adopted: KeyGroups = noKeyGroups;
  #text = '';

  constructor(ledger: Pick<CallLedger, 'openOps'>) {
    this.#ledger = ledger;
  }

  /** The groups for a call that is submitted now. */
  get current(): KeyGroups {
    if (this.#ledger.openOps === 0) this.#adopted = this.latest;
    return this.#adopted;
  }

  learn(text: string): void {
    if (text === this.#text) return;
    this.#text = text;
    try {
      this.latest = KeyGroups.parse(text);
    } catch (error) {
      // A newer release may have other kinds of patterns.
      if (!(error instanceof CodecError)) throw error;
    }
  }
}
