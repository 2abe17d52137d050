/** Writes keys of any type and size to a cluster. `cashe restore` shares this with the import. */
export { clusterDestination, type Destination } from './destination/destination.js';
export { KeyWriter, rejectionOf } from './destination/key-writer.js';
export { EMPTY_STREAM, type Page, Skip, streamStatePage } from './page.js';
