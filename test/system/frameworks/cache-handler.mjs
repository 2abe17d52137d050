import { createCacheHandler } from '@cashe/client/next';

// The default deadlines are too short for a loaded test machine.
export default createCacheHandler({ connection: { timeoutMs: 100_000, breakAfterMs: undefined } });
