// grpc.health.v1: "" reports the process, and cashe.v1.KV whether the node serves keys.

import {
  type HealthCheckResponse,
  type HealthClient,
  HealthCheckResponse_ServingStatus as Serving,
} from '@cashe/proto';
import { type ServiceError, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiFixture, failure, Messages, responseOf } from '../../support/api-fixture.js';
import { servedMethods } from '../../support/served-methods.js';

let fixture: ApiFixture;
let health: HealthClient;

beforeEach(async () => {
  fixture = await ApiFixture.start({ watchStreamsMax: 1 });
  health = fixture.health();
});
afterEach(() => fixture.close());

const check = (service: string) =>
  responseOf<HealthCheckResponse>((done) => health.check({ service }, done));

describe('health', () => {
  it('is SERVING for the process, and follows the node for the KV service', async () => {
    expect(await check('')).toEqual({ status: Serving.SERVING });
    expect(await check('cashe.v1.KV')).toEqual({ status: Serving.SERVING });
    fixture.calls.setServing(false);
    expect(await check('')).toEqual({ status: Serving.SERVING });
    expect(await check('cashe.v1.KV')).toEqual({ status: Serving.NOT_SERVING });
  });

  it('follows the node for every service that it serves', async () => {
    const own = servedMethods.filter((method) => method.startsWith('cashe.'));
    for (const service of new Set(own.map((method) => method.split('/')[0]))) {
      fixture.calls.setServing(true);
      expect(await check(service)).toEqual({ status: Serving.SERVING });
      fixture.calls.setServing(false);
      expect(await check(service)).toEqual({ status: Serving.NOT_SERVING });
    }
  });

  it('of an unknown service is NOT_FOUND', async () => {
    const error: ServiceError = await failure((done) => health.check({ service: 'x' }, done));
    expect(status[error.code]).toBe('NOT_FOUND');
  });

  it('can be watched', async () => {
    const messages = new Messages(health.watch({ service: 'cashe.v1.KV' }));
    expect(await messages.next()).toEqual({ status: Serving.SERVING });
    fixture.calls.setServing(false);
    expect(await messages.next()).toEqual({ status: Serving.NOT_SERVING });
  });

  it('limits the number of watch streams', async () => {
    await new Messages(health.watch({ service: '' })).next();
    const error = await new Messages(health.watch({ service: '' })).failure();
    expect(status[error.code]).toBe('RESOURCE_EXHAUSTED');
  });

  it('stays NOT_SERVING for both services once shutdown is announced', async () => {
    fixture.server.announceStop();
    fixture.calls.setServing(true);
    expect(await check('')).toEqual({ status: Serving.NOT_SERVING });
    expect(await check('cashe.v1.KV')).toEqual({ status: Serving.NOT_SERVING });
    expect(fixture.calls.servingListeners.size).toBe(0);
  });
});
