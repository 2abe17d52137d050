// Tests that a node compares its configured settings with the leader's, retries without spinning,
// and gives up when it is stopped.
import { Code, initialSettings, Outcome } from '@cashe/codec';
import type { AdminResponse } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import type { GivenSettings } from '../../../src/config/options.js';
import { checkSettings } from '../../../src/node/bootstrap/settings-check.js';
import { HeldPauses, settled } from '../../support/held-pauses.js';

const settings: AdminResponse = {
  kind: 'admin',
  result: 'settings',
  revision: 1,
  settings: { ...initialSettings, entriesMax: 500 },
};
const rejected: AdminResponse = {
  kind: 'admin',
  result: 'rejected',
  code: Code.UNAVAILABLE,
  outcome: Outcome.NOT_COMMITTED,
  message: 'node n2 is not reachable',
};

/** The warning expected for a capacity of 7. */
const different = expect.stringMatching(/^--capacity .* is 7, but the cluster has 500/);

class Check {
  readonly reported: string[] = [];
  /** Responses that the fake leader returns immediately, in order. */
  responses: AdminResponse[] = [];
  requested = 0;
  readonly pauses: HeldPauses = new HeldPauses();
  #isServing = false;
  readonly #listeners: Set<(serving: boolean) => void> = new Set();

  constructor(given: GivenSettings) {
    checkSettings(
      {
        admin: (_call, _principal, _ms, done) => {
          this.requested += 1;
          done(this.responses.shift() ?? rejected);
        },
        serving: () => this.#isServing,
        onServing: (listener) => {
          this.#listeners.add(listener);
          return () => this.#listeners.delete(listener);
        },
      },
      { id: 'n0', settings: given },
      this.pauses,
      { warn: (_, fields) => this.reported.push(String(fields?.['difference'])) },
    );
  }

  async serving(serving: boolean): Promise<void> {
    this.#isServing = serving;
    for (const listener of [...this.#listeners]) listener(serving);
    await settled();
  }
}

describe('the settings check', () => {
  it('is skipped when no settings are configured', async () => {
    const check = new Check({});
    await check.serving(true);
    expect(check).toMatchObject({ reported: [], requested: 0 });
  });

  it.each([
    [{ entriesMax: 500 }, []],
    [
      { entriesMax: 7, eviction: 'noeviction' } as const,
      [
        expect.stringMatching(
          /^--capacity .* is 7, but the cluster has 500, .*'cashe config set cache\.capacity 7'$/,
        ),
        expect.stringMatching(/^--eviction .* is noeviction, but the cluster has volatile-lru/),
      ],
    ],
  ])("%j: reports each difference from the leader's settings", async (given, reported) => {
    const check = new Check(given);
    check.responses = [settings];
    expect(check.requested).toBe(0);
    await check.serving(true);
    await check.serving(true);
    expect(check).toMatchObject({ reported, requested: 1 });
  });

  it('retries after a delay while the leader is known but unreachable', async () => {
    const check = new Check({ entriesMax: 7 });
    await check.serving(true);
    expect(check).toMatchObject({ reported: [], requested: 1 });
    await check.pauses.goOn();
    expect(check).toMatchObject({ reported: [], requested: 2 });
    check.responses = [settings];
    await check.pauses.goOn();
    expect(check).toMatchObject({ reported: [different], requested: 3 });
    expect(check.pauses.waiting).toEqual([]);
  });

  it('runs again when the node resumes serving', async () => {
    const check = new Check({ entriesMax: 7 });
    await check.serving(true);
    await check.serving(false);
    await check.pauses.goOn();
    expect(check).toMatchObject({ reported: [], requested: 1 });
    expect(check.pauses.waiting).toEqual([]);
    check.responses = [settings];
    await check.serving(true);
    expect(check).toMatchObject({ reported: [different], requested: 2 });
  });

  it('has one query in flight, however often serving changes', async () => {
    const check = new Check({ entriesMax: 7 });
    await check.serving(true);
    await check.serving(false);
    await check.serving(true);
    expect(check.requested).toBe(1);
    expect(check.pauses.waiting).toHaveLength(1);
    await check.pauses.goOn();
    expect(check).toMatchObject({ reported: [], requested: 2 });
  });

  it('stops when the node stops', async () => {
    const check = new Check({ entriesMax: 7 });
    await check.serving(true);
    check.pauses.stopping.abort();
    await settled();
    expect(check).toMatchObject({ reported: [], requested: 1 });
  });
});
