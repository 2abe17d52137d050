/** What `connect` was given, checked by hand: a schema library would be most of this package. */
import { CLIENT_NAME_BYTES_MAX } from '@cashe/codec';
import { breakAfterMsOf, type CoreOptions, coreDefaults } from './core/index.js';
import type { TlsOptions } from './grpc/tls-source.js';
import {
  flag,
  formats,
  invalid,
  requireKnown,
  type Taker,
  type ValuesOf,
} from './known-options.js';
import type { ConnectOptions } from './options.js';

const tuning: ValuesOf<NonNullable<ConnectOptions['tuning']>> = {
  linksMax: 'any',
  gatherMs: 'any',
  sweepMs: 'any',
  silenceMs: 'any',
  silenceMaxMs: 'any',
  reconnectMinMs: 'any',
  reconnectMaxMs: 'any',
  resendMinMs: 'any',
  resendMaxMs: 'any',
};

const numbers = {
  timeoutMs: 'any',
  connectTimeoutMs: 'any',
  closeTimeoutMs: 'any',
  waitingOpsMax: 'any',
  waitingBytesMax: 'any',
  breakAfterMs: 'any',
} as const;

const options: ValuesOf<ConnectOptions> = {
  ...numbers,
  endpoints: 'any',
  config: 'any',
  values: formats,
  clusterId: 'any',
  clientName: 'any',
  tls: 'any',
  token: 'any',
  lazy: flag,
  failOpen: flag,
  tuning: 'any',
};

const tls: ValuesOf<TlsOptions> = { ca: 'any', cert: 'any', key: 'any', serverName: 'any' };

const connect: Taker = { name: 'connect', options, example: "{ endpoints: ['localhost:3000'] }" };
const connectTls: Taker = { name: 'tls', options: tls, example: "{ ca: 'ca.crt' }" };
const connectTuning: Taker = { name: 'tuning', options: tuning, example: '{ linksMax: 4 }' };

/** Throws CasheError for what `connect` does not take. */
export function requireConnectOptions(given: ConnectOptions): void {
  requireKnown(given, connect);
  requireNumbers(given, Object.keys(numbers));
  for (const name of ['config', 'clusterId', 'clientName'] as const) {
    const value: unknown = given[name];
    if (value !== undefined && typeof value !== 'string') throw invalid(`${name} is a string`);
  }
  const { endpoints, clientName = '', tls: secured, tuning: tuned } = given;
  if (endpoints !== undefined && !isStrings(endpoints)) {
    throw invalid("endpoints is an array of host:port, such as ['localhost:3000']");
  }
  if (Buffer.byteLength(clientName) > CLIENT_NAME_BYTES_MAX) {
    throw invalid(`clientName has more than ${CLIENT_NAME_BYTES_MAX} bytes`);
  }
  if (secured !== undefined && typeof secured !== 'boolean') requireKnown(secured, connectTls);
  if (tuned === undefined) return;
  requireKnown(tuned, connectTuning);
  requireNumbers(tuned, Object.keys(tuning));
}

/** What the core is told, where the caller does not say otherwise. */
export function coreOptionsOf(given: ConnectOptions, endpoints: readonly string[]): CoreOptions {
  return {
    ...coreDefaults,
    ...given.tuning,
    endpoints,
    clusterId: given.clusterId,
    clientName: given.clientName ?? coreDefaults.clientName,
    waitingOpsMax: given.waitingOpsMax ?? coreDefaults.waitingOpsMax,
    waitingBytesMax: given.waitingBytesMax ?? coreDefaults.waitingBytesMax,
    closeTimeoutMs: given.closeTimeoutMs ?? coreDefaults.closeTimeoutMs,
    breakAfterMs: breakAfterMsOf(given),
  };
}

function requireNumbers(given: object, names: readonly string[]): void {
  for (const name of names) {
    const value: unknown = Reflect.get(given, name);
    if (value === undefined || (typeof value === 'number' && value >= 0)) continue;
    throw invalid(`${name} is a number of at least 0`);
  }
}

function isStrings(value: unknown): boolean {
  return Array.isArray(value) && value.every((one) => typeof one === 'string');
}
