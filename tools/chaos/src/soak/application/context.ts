import type { Cashe, CasheError } from '@cashe/client';
import type { GrpcClient } from './grpc-client.js';
import type { Outcomes } from './ledger.js';
import type { Call, Load } from './load.js';
import type { ApplicationOptions, Audit } from './messages.js';
import type { RedisClient } from './redis-client.js';

/** What the parts of the application share. */
export interface Context {
  readonly options: ApplicationOptions;
  readonly sdk: Cashe;
  readonly redis: RedisClient;
  readonly grpc: GrpcClient;
  readonly load: Pick<Load, 'noteFailure' | 'noteRead'>;
  /** Records a wrong result, which no fault excuses. */
  readonly expect: (holds: boolean, otherwise: string) => void;
}

/** A call whose every effect is checked at the end. */
export interface CountedCall extends Call {
  audit(): Promise<Audit>;
}

export const sdkOutcomes: Outcomes = {
  isNotCommitted: (error) => (error as CasheError).outcome === 'notCommitted',
  resends: () => 0,
};
