import { FoundRequest, FoundResponse, GenesisRecord } from '@cashe/proto';
import { afterEach, describe, expect, it } from '@jest/globals';
import {
  decodeBootstrapRequest,
  encodeBootstrapRequest,
  encodeBootstrapResponse,
} from '../../src/rpc/bootstrap-rpc.js';
import { decodeFoundResponse } from '../../src/rpc/gen/peer-messages.js';
import { InitialMemberUnreachableError } from '../../src/rpc/index.js';
import { TestNodes } from './support/nodes.js';

const nodes = new TestNodes();
afterEach(() => nodes.stopAll());

const genesis = GenesisRecord.encode({
  clusterId: 'c1',
  founders: [],
  groupCount: 2,
  settings: undefined,
  hashSeed: 9,
  formatVersion: 1,
  access: undefined,
}).finish();
const request = { nodeId: 'n1', nodeUid: 'u1', foundersHash: 'h', genesis };
const reported = { joining: true, roomBytes: 2 ** 40, zone: 'west' };
const response = { ...request, nodeId: 'n2', blank: true, ...reported };

describe('initial members', () => {
  it('exchange genesis records byte for byte before a cluster exists', async () => {
    const one = await nodes.start(1, { attach: false });
    const two = await nodes.start(2, { attach: false });
    const requested: unknown[] = [];
    two.transport.serveBootstrapRequests({
      onFound: (received) => {
        requested.push(received);
        return response;
      },
    });
    const got = await one.transport.queryInitialMember(`127.0.0.1:${two.port}`, request, 2000);
    expect(requested).toEqual([request]);
    expect(got).toEqual(response);
  });

  it('that are not up or not ready are unreachable', async () => {
    const one = await nodes.start(1, { attach: false });
    const two = await nodes.start(2, { attach: false });
    const query = (address: string): Promise<unknown> =>
      one.transport.queryInitialMember(address, request, 2000);
    await expect(query(`127.0.0.1:${two.port}`)).rejects.toThrow(InitialMemberUnreachableError);
    await two.transport.stop(0);
    // The error omits the address, which the caller already knows.
    const reason = new InitialMemberUnreachableError('connection refused');
    await expect(query(`127.0.0.1:${two.port}`)).rejects.toEqual(reason);
    await expect(query('no address')).rejects.toThrow('the address is not host:port');
  });

  it('encode the same bytes as the generated code', () => {
    const record = GenesisRecord.decode(genesis);
    const wireRequest = FoundRequest.encode({ ...request, genesis: record }).finish();
    const wireResponse = FoundResponse.encode({
      settingHashes: [],
      ...response,
      genesis: record,
    }).finish();
    expect(encodeBootstrapRequest(request).equals(wireRequest)).toBe(true);
    expect(encodeBootstrapResponse(response).equals(wireResponse)).toBe(true);
    const bare = { ...request, genesis: undefined };
    expect(encodeBootstrapRequest(bare).equals(FoundRequest.encode(bare).finish())).toBe(true);
    expect(decodeBootstrapRequest(wireRequest)).toEqual(request);
    expect(decodeFoundResponse(wireResponse)).toEqual(response);
  });
});
