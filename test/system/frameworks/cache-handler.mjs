import { connect } from '@cashe/client';
import { createCacheHandler } from '@cashe/client/next';

// The default deadlines are too short for a loaded test machine.
export default createCacheHandler({ connect: () => connect({ lazy: true, timeoutMs: 100_000 }) });
