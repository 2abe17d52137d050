import { type OptionRules, type OptionTable, rule } from '../core/option-check.js';
import { connectRules } from '../options/connect-options.js';
import { optionTables } from '../options/known-options.js';
import type { GrpcOptions } from './types.js';

const isRecord = (value: unknown): boolean =>
  Object.prototype.toString.call(value) === '[object Object]';

const { endpoints, config, tls, token, clusterId, lazy } = connectRules;
const { timeoutMs, connectTimeoutMs, closeTimeoutMs } = connectRules;
const rules: OptionRules<GrpcOptions> = {
  ...{ endpoints, config, tls, token, clusterId, lazy },
  ...{ timeoutMs, connectTimeoutMs, closeTimeoutMs },
  channelOptions: rule("an object such as { 'grpc.keepalive_time_ms': 10000 }", isRecord),
  interceptors: rule(
    'an array of functions',
    (value) => Array.isArray(value) && value.every((one) => typeof one === 'function'),
  ),
};

export const connectTable: OptionTable = {
  name: 'connectGrpc',
  rules,
  example: "{ endpoints: ['localhost:3000'] }",
};

export const callTable: OptionTable = {
  name: 'a gRPC call',
  rules: {
    ...optionTables.invalidateTag.rules,
    metadata: rule("an object such as { traceparent: '…' }", isRecord),
  },
  example: '{ timeoutMs: 1000 }',
};
