/** Lets other packages' tests split and merge shards without a store. */
export { GroupTable } from '../../src/cluster/group-table.js';
