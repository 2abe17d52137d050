/** The import, and the parts of it that read and compare the keys of a Redis or a cluster. */
export { clusterReader } from './destination/cluster-reader.js';
export { type ImportFlags, runImport } from './import.js';
export type { ImportPorts, MemoryNeeds } from './ports.js';
export { describeKey } from './source/key-reader.js';
export { RedisSource } from './source/redis-source.js';
export { parseRedisUrl } from './source/redis-url.js';
export { differenceOf } from './verify/key-comparison.js';
