// The parts of the port that the server's tests run on real sockets, or observe in whole nodes.
export { blockingCommands } from '../../src/blocking.js';
export { whenSettled } from '../../src/client.js';
export { limitOf } from '../../src/limit-log.js';
export { Pipeline } from '../../src/pipeline.js';
export { RedisServer } from '../../src/redis-server.js';
export { ReplyBuffers } from '../../src/reply-buffers.js';
