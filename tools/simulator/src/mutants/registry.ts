/** All mutants. Each must be killed by a simulator seed or by a test. */

import { cachingMutants } from './caching-mutants.js';
import { changeLogMutants } from './change-log-mutants.js';
import { clientLeaseMutants } from './client-lease-mutants.js';
import { clientMutants } from './client-mutants.js';
import { commandMutants } from './command-mutants.js';
import { configurationMutants } from './configuration-mutants.js';
import { coreMutants } from './core-mutants.js';
import { earlyRoundMutants } from './early-round-mutants.js';
import { edgeMutants } from './edge-mutants.js';
import { fieldTtlMutants } from './field-ttl-mutants.js';
import { gatheringMutants } from './gathering-mutants.js';
import { groupMutants } from './group-mutants.js';
import { hostMutants } from './host-mutants.js';
import { installMutants } from './install-mutants.js';
import { keyGroupMutants } from './key-group-mutants.js';
import { leaseMutants } from './lease-mutants.js';
import { loaderMutants } from './loader-mutants.js';
import { logMutants } from './log-mutants.js';
import { mergeMutants } from './merge-mutants.js';
import { migrationMutants } from './migration-mutants.js';
import type { Mutant } from './mutant.js';
import { orderMutants } from './order-mutants.js';
import { partMutants } from './part-mutants.js';
import { pauseMutants } from './pause-mutants.js';
import { readMutants } from './read-mutants.js';
import { regressionMutants } from './regression-mutants.js';
import { rollbackMutants } from './rollback-mutants.js';
import { slownessMutants } from './slowness-mutants.js';
import { spanMutants } from './span-mutants.js';
import { sqlMutants } from './sql-mutants.js';
import { storeMutants } from './store-mutants.js';
import { transactionMutants } from './transaction-mutants.js';
import { watchMutants } from './watch-mutants.js';

export const mutants: readonly Mutant[] = [
  ...coreMutants,
  ...leaseMutants,
  ...readMutants,
  ...logMutants,
  ...rollbackMutants,
  ...hostMutants,
  ...installMutants,
  ...groupMutants,
  ...migrationMutants,
  ...mergeMutants,
  ...keyGroupMutants,
  ...storeMutants,
  ...transactionMutants,
  ...spanMutants,
  ...sqlMutants,
  ...changeLogMutants,
  ...gatheringMutants,
  ...commandMutants,
  ...fieldTtlMutants,
  ...earlyRoundMutants,
  ...partMutants,
  ...pauseMutants,
  ...slownessMutants,
  ...watchMutants,
  ...clientMutants,
  ...orderMutants,
  ...regressionMutants,
  ...configurationMutants,
  ...[...cachingMutants, ...clientLeaseMutants, ...loaderMutants, ...edgeMutants].map((mutant) => ({
    ...mutant,
    isSimulated: false,
  })),
];
