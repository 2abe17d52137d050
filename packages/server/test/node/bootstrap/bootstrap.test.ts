// Tests that bootstrap reacts to events instead of waiting for the next polling round. Runs one of
// three initial members against fakes of the other two, on a manual clock.
import { randomBytes } from 'node:crypto';
import { BASE_FORMAT, FORMAT_VERSION, openPolicy } from '@cashe/codec';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Founder } from '../../../src/config/options.js';
import type { AdmissionContext } from '../../../src/node/bootstrap/admission.js';
import { Bootstrap } from '../../../src/node/bootstrap/bootstrap.js';
import { foundersHash, settingHashes } from '../../../src/node/bootstrap/configuration-hashes.js';
import { genesisTerms, newGenesisRecord } from '../../../src/node/bootstrap/records.js';
import type { BootstrapResponse, FoundRequest } from '../../../src/rpc/index.js';
import { realScheduler } from '../../../src/system/real-time.js';

const founders: readonly Founder[] = ['n1', 'n2', 'n3'].map((id, index) => ({
  id,
  client: `127.0.0.1:300${index}`,
  raft: `127.0.0.1:400${index}`,
}));
const terms = genesisTerms({ settings: {}, access: openPolicy, keyGroups: 1 }, 2 ** 30);
const record = newGenesisRecord(
  founders.map(({ id, client, raft }) => {
    const addresses = { clientAddress: client, raftAddress: raft };
    return { nodeId: id, nodeUid: `uid-${id}`, ...addresses, zone: '' };
  }),
  terms,
);

beforeEach(() => {
  jest.useFakeTimers();
});
afterEach(() => {
  jest.useRealTimers();
});

/** An initial member whose polls the test completes with a response, an error, or never. */
class Lone {
  readonly requested: string[] = [];
  readonly handedOver: string[] = [];
  readonly waits: string[] = [];
  readonly persisted: string[] = [];
  readonly stop: AbortController = new AbortController();
  responses = new Map<string, BootstrapResponse | string>();
  /** The delay of each response. */
  slowMs = 0;
  readonly bootstrapping: Bootstrap;

  constructor(nodeId: string, own = terms, listed = founders) {
    const context: AdmissionContext = {
      nodeId,
      nodeUid: `uid-${nodeId}`,
      clientAddress: '',
      raftAddress: '',
      roomBytes: 0,
      formatVersionMax: FORMAT_VERSION,
      zone: `zone-${nodeId}`,
      signal: this.stop.signal,
      waitFor: (what: string) => this.waits.push(what),
      scheduler: realScheduler,
      random: Math.random,
    };
    this.bootstrapping = new Bootstrap(context, {
      founders: listed,
      terms: own,
      randomBytes,
      persist: async ({ genesis }) => {
        this.persisted.push(genesis.clusterId);
      },
      send: async (address, request, timeoutMs) => {
        const response = await this.#send(address, request);
        if (this.slowMs > timeoutMs) throw new Error('timed out');
        return response;
      },
    });
  }

  #send(address: string, request: FoundRequest): Promise<BootstrapResponse> {
    const id = founders.find((member) => member.raft === address)?.id ?? '';
    (request.genesis === undefined ? this.requested : this.handedOver).push(id);
    const response = this.responses.get(id);
    if (response === undefined) return new Promise(() => undefined);
    return typeof response === 'string'
      ? Promise.reject(new Error(response))
      : Promise.resolve(response);
  }
}

function blank(id: string): BootstrapResponse {
  const rest = {
    blank: true,
    foundersHash: foundersHash(founders, terms),
    settingHashes: settingHashes(founders, terms),
    formatVersionMax: FORMAT_VERSION,
    joining: false,
    roomBytes: 0,
    zone: `zone-${id}`,
  };
  return { nodeId: id, nodeUid: `uid-${id}`, genesis: undefined, ...rest };
}

function query(id: string, genesis?: Uint8Array): FoundRequest {
  const foundersOf = foundersHash(founders, terms);
  return { nodeId: id, nodeUid: `uid-${id}`, foundersHash: foundersOf, genesis };
}

describe('an initial member', () => {
  it('reports in one line which nodes it waits for, and why', async () => {
    const one = new Lone('n1');
    one.responses = new Map([
      ['n2', 'connection refused'],
      ['n3', 'timed out'],
    ]);
    const end = one.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(1000);
    expect(new Set(one.waits)).toEqual(
      new Set([
        'initial member n2 at 127.0.0.1:4001 (connection refused), ' +
          'initial member n3 at 127.0.0.1:4002 (timed out)',
      ]),
    );
    one.stop.abort();
    expect(await end).toEqual({ kind: 'stopped' });
  });

  it('accepts responses that take seconds', async () => {
    const one = new Lone('n1');
    for (const id of ['n2', 'n3']) one.responses.set(id, blank(id));
    one.slowMs = 4_000;
    const run = one.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(30_000);
    expect(one.persisted).toHaveLength(1);
    expect(await run).toMatchObject({ kind: 'bootstrapped' });
  });

  it('polls again at once when an unreachable node contacts it', async () => {
    const one = new Lone('n1');
    one.responses = new Map<string, BootstrapResponse | string>([
      ['n2', blank('n2')],
      ['n3', 'connection refused'],
    ]);
    const end = one.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(1);
    one.responses.set('n3', blank('n3'));
    one.bootstrapping.onFound(query('n3'));
    await jest.advanceTimersByTimeAsync(30);
    expect(await end).toMatchObject({ kind: 'bootstrapped' });
    expect(one.persisted).toHaveLength(1);
    expect(one.handedOver).toEqual(['n2', 'n3']);
  });

  it('fits the memory limit to all members, or names the smallest', async () => {
    const found = async (given: object) => {
      const own = genesisTerms({ settings: given, access: openPolicy, keyGroups: 1 }, 2 ** 30);
      const hash = foundersHash(founders, own);
      const one = new Lone('n1', own);
      one.responses = new Map([
        ['n2', { ...blank('n2'), foundersHash: hash, roomBytes: 5_000_000 }],
        ['n3', { ...blank('n3'), foundersHash: hash }],
      ]);
      const [end] = await Promise.all([one.bootstrapping.run(), jest.advanceTimersByTimeAsync(30)]);
      return end;
    };
    const bootstrapped = { admission: { genesis: { settings: { bytesMax: 5_000_000 } } } };
    expect(await found({})).toMatchObject(bootstrapped);
    await expect(found({ bytesMax: 2 ** 30 })).rejects.toThrow(
      'the memory budget of node n2 is only 5000000',
    );
  });

  it('records the log format of each member, and creates the cluster in the oldest', async () => {
    const one = new Lone('n1');
    one.responses = new Map([
      ['n2', { ...blank('n2'), formatVersionMax: BASE_FORMAT }],
      ['n3', blank('n3')],
    ]);
    const [end] = await Promise.all([one.bootstrapping.run(), jest.advanceTimersByTimeAsync(30)]);
    const formats = [FORMAT_VERSION, BASE_FORMAT, FORMAT_VERSION];
    const members = formats.map((formatVersionMax) => ({ formatVersionMax }));
    expect(end).toMatchObject({
      admission: { genesis: { formatVersion: BASE_FORMAT, founders: members } },
    });
  });

  it('hashes its configuration as 0.5.0 does, unless it uses a newer setting', () => {
    const hashOf = (given: object): string => {
      const settings = { eviction: 'lru', reads: 'lease', ...given };
      const own = genesisTerms({ settings, access: openPolicy, keyGroups: 1 }, 2 ** 30);
      return foundersHash(founders, own);
    };
    const released = 'a3f600038ca5d992';
    expect(hashOf({})).toBe(released);
    expect(hashOf({ pipelineOrder: 'connection' })).toBe(released);
    expect(hashOf({ pipelineOrder: 'key' })).not.toBe(released);
    expect(hashOf({ replicationFactor: 5 })).not.toBe(released);
  });

  it('does not poll faster because of requests from reachable nodes', async () => {
    const two = new Lone('n2');
    two.responses = new Map([
      ['n1', blank('n1')],
      ['n3', blank('n3')],
    ]);
    const end = two.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(1);
    for (let i = 0; i < 100; i++) {
      two.bootstrapping.onFound(query('n3'));
      await jest.advanceTimersByTimeAsync(1);
    }
    expect(two.requested).toEqual(['n1', 'n3']);
    two.stop.abort();
    await end;
  });

  it('rate-limits the extra rounds that other requests trigger', async () => {
    const two = new Lone('n2');
    two.responses = new Map([
      ['n1', 'connection refused'],
      ['n3', 'connection refused'],
    ]);
    const end = two.bootstrapping.run();
    for (let ms = 0; ms < 200; ms++) {
      two.bootstrapping.onFound(query('n3'));
      await jest.advanceTimersByTimeAsync(1);
    }
    // Two requests per round, and at least 15 ms between rounds.
    expect(two.requested.length).toBeLessThanOrEqual(2 * 15);
    two.stop.abort();
    await end;
  });

  it('adopts an offered genesis record while its own polls are pending', async () => {
    const two = new Lone('n2');
    const end = two.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(1);
    expect(two.requested).toEqual(['n1', 'n3']);
    two.bootstrapping.onFound(query('n1', record));
    expect(await end).toMatchObject({
      kind: 'bootstrapped',
      admission: { identity: { replicaId: 2 } },
    });
    expect(two.persisted).toHaveLength(1);
  });

  it('adopts an offered genesis record at once between rounds', async () => {
    const two = new Lone('n2');
    two.responses = new Map<string, BootstrapResponse | string>([
      ['n1', blank('n1')],
      ['n3', 'connection refused'],
    ]);
    const end = two.bootstrapping.run();
    await jest.advanceTimersByTimeAsync(1);
    two.bootstrapping.onFound(query('n1', record));
    await jest.advanceTimersByTimeAsync(30);
    expect(await end).toMatchObject({ kind: 'bootstrapped' });
    expect(two.requested).toEqual(['n1', 'n3']);
  });
});

describe('initial members with different files', () => {
  const grants = [
    { verb: 'read', prefix: '' },
    { verb: 'write', prefix: 'a' },
  ] as const;
  const roles = ['one', 'two'].map((name) => ({ name, grants }));
  const bindings = roles.map(({ name }) => ({ principal: 'anonymous', role: name }));
  const tokens = ['a', 'b'].map((name) => ({ name, sha256: name.repeat(64) }));
  const access = { roles, bindings, tokens };
  const termsWith = (changes: object) =>
    genesisTerms({ settings: {}, access, keyGroups: 1, ...changes }, 2 ** 30);

  /** Lets each member poll the others, none of which has heard of a genesis record. */
  async function poll(members: Lone[], edit = (response: BootstrapResponse) => response) {
    const responses = members.map(({ bootstrapping }) => edit(bootstrapping.onFound(query('n9'))));
    for (const member of members) {
      member.responses = new Map(responses.map((one) => [one.nodeId, one]));
      void member.bootstrapping.run();
    }
    await jest.advanceTimersByTimeAsync(30);
    for (const member of members) member.stop.abort();
    return members.map(({ persisted }) => persisted.length);
  }

  it('agree on one creator, in whatever order they list the members', async () => {
    const orders = ['012', '021', '102', '120', '201', '210'];
    for (const chosen of orders.flatMap((a) =>
      orders.flatMap((b) => orders.map((c) => [a, b, c])),
    )) {
      const members = chosen.map((order, at) => {
        const listed = [...order].map((index) => founders[Number(index)]);
        return new Lone(founders[at].id, terms, listed);
      });
      // Earlier releases expect the first member of a list that all have in the same order.
      const creator = new Set(chosen).size === 1 ? Number(chosen[0][0]) : 0;
      expect([chosen, await poll(members)]).toEqual([chosen, [0, 0, 0].with(creator, 1)]);
    }
  });

  it('ignore the order of roles, grants, bindings and tokens', async () => {
    const reversed = {
      roles: roles.toReversed().map(({ name }) => ({ grants: grants.toReversed(), name })),
      bindings: bindings.toReversed(),
      tokens: tokens.toReversed(),
    };
    const all = [termsWith({}), termsWith({ access: reversed }), termsWith({})];
    expect(await poll(all.map((own, at) => new Lone(founders[at].id, own)))).toEqual([1, 0, 0]);
  });

  it.each(
    [
      ['cache.capacity, cache.eviction', { settings: { entriesMax: 7 } }],
      ['cluster.pipeline_order', { settings: { pipelineOrder: 'key' } }],
      ['cluster.groups', { keyGroups: 2 }],
      [
        'access.roles',
        { access: { ...access, roles: roles.with(0, { name: 'one', grants: [] }) } },
      ],
      ['access.bindings, access.tokens', { access: { roles, bindings: [], tokens: [] } }],
      ['cluster.genesis', {}, founders.with(2, { ...founders[2], client: '127.0.0.1:1' })],
    ].map(([name, changes, listed = founders]) => [name, changes, listed]),
  )('wait, and both name %s', async (name, changes, listed) => {
    const [same, other] = [termsWith({}), termsWith(changes)];
    const members = [new Lone('n1', same), new Lone('n2', other, listed), new Lone('n3', same)];
    expect(await poll(members)).toEqual([0, 0, 0]);
    for (const { waits } of members) expect(waits[0]).toContain(`the same ${name} as this node`);
  });

  it('wait for a member that runs an old release, and say so', async () => {
    const members = founders.map(({ id }) => new Lone(id));
    const older = (one: BootstrapResponse) => ({ ...one, formatVersionMax: BASE_FORMAT - 1 });
    expect(await poll(members, older)).toEqual([0, 0, 0]);
    expect(members[0].waits[0]).toContain(`lacks log format ${BASE_FORMAT}`);
  });

  it('wait for a member with a setting that they do not know, and do not quote it', async () => {
    const members = founders.map(({ id }) => new Lone(id));
    const newer = (one: BootstrapResponse) => {
      const settingHashes = [...(one.settingHashes ?? []), 'cache.\u001b[2J=1'];
      return { ...one, foundersHash: 'other', settingHashes };
    };
    expect(await poll(members, newer)).toEqual([0, 0, 0]);
    expect(members[0].waits[0]).toContain('the same settings of a newer release as this node');
  });
});
