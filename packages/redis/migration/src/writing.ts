/** Writes keys of any type and size to a cluster. `cashe restore` shares this with the import. */
export { abandonedCopies } from './destination/abandoned-copies.js';
export {
  ClusterUsage,
  hasOtherKeys,
  type Room,
  type Usage,
  unlessFailed,
} from './destination/cluster-usage.js';
export { clusterDestination, type Destination, withReserve } from './destination/destination.js';
export { type KeyOptions, KeyWriter, type WriteOutcome } from './destination/key-writer.js';
export { openDryRun } from './destination/open-dry-run.js';
export { Staging } from './destination/staging.js';
export { isStagingName } from './destination/staging-names.js';
export { placeOf } from './key-place.js';
export { EMPTY_STREAM, type Page, Skip, streamStatePage } from './page.js';
