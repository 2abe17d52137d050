/** A client port backed by a fake host, with attacker connections and one well-behaved client. */

import type { GrpcLimits } from '../../../src/config/grpc-limits.js';
import { defaultTrafficLimits, type TrafficLimits } from '../../../src/net/traffic-guard.js';
import { ApiFixture, responseOf } from '../../support/api-fixture.js';
import { Attacker } from './attacker.js';

export const methods = {
  get: '/cashe.v1.KV/Get',
  getMany: '/cashe.v1.KV/GetMany',
  set: '/cashe.v1.KV/Set',
  session: '/cashe.v1.KV/Session',
  health: '/grpc.health.v1.Health/Watch',
} as const;

export class AttackedPort {
  readonly fixture: ApiFixture;
  readonly #attackers: Attacker[] = [];

  private constructor(fixture: ApiFixture) {
    this.fixture = fixture;
  }

  static async start(
    traffic: Partial<TrafficLimits> = {},
    limits: Partial<GrpcLimits> = {},
  ): Promise<AttackedPort> {
    const all = { ...limits, traffic: { ...defaultTrafficLimits, ...traffic } };
    return new AttackedPort(await ApiFixture.start(all));
  }

  async attacker(settings?: Buffer): Promise<Attacker> {
    const attacker = await Attacker.connect(this.fixture.port, settings);
    this.#attackers.push(attacker);
    return attacker.greeted();
  }

  /** Whether the well-behaved client still gets a response. */
  async serves(): Promise<boolean> {
    const kv = this.fixture.cluster();
    const { nodeId } = await responseOf<{ nodeId: string }>((done) => kv.status({}, done));
    return nodeId !== '';
  }

  close(): void {
    for (const attacker of this.#attackers) attacker.close();
    this.fixture.close();
  }
}
