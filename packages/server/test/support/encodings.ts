// The server's encodings, for the tests of the host. `@cashe/server/simulation` has them too, but
// also loads the Redis commands.
export { newGenesisRecord, readGenesis } from '../../src/node/bootstrap/records.js';
export { configurationCodec } from '../../src/rpc/configuration-codec.js';
export { decodeFrame, encodeFrame } from '../../src/rpc/raft-codec.js';
