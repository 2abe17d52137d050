// Runs in the Edge runtime, into which Next.js also bundles the cache handler.
export function middleware() {}

export const config = { matcher: '/feed' };
