/**
 * Compatibility routes that emulate raft-cache, minicacher and minicache, so that their users can
 * migrate by changing a port. No method and path is shared between these systems or with `/v1`, so
 * all can be served at once.
 */
import type { FastifyInstance } from 'fastify';
import { acceptRawBodies } from '../body.js';
import { failureOfRequest, sendFailure } from '../error-replies.js';
import type { RouteParts } from '../parts.js';
import { addMinicacheRoutes } from './minicache.js';
import { addMinicacherRoutes } from './minicacher.js';
import { addRaftCacheRoutes } from './raft-cache.js';

const compatPaths = /^\/(api\/v1\/(key|node)|store|join|leave|stepdown|health|put|get)(\/|$)/;

/** Returns a hint to append to a 404 if `path` is a compatibility route but those are disabled. */
export function compatHint(path: string): string {
  if (!compatPaths.test(path)) return '';
  return '; start the node with --compat for the routes of raft-cache, minicacher and minicache';
}

export function addCompatRoutes(scope: FastifyInstance, options: RouteParts): void {
  const { node, limits, budget } = options;
  // The emulated systems ignore Content-Type and parse a body only on routes that need one.
  acceptRawBodies(scope, { budget, bytesMax: () => limits.jsonBytesMax });
  scope.setErrorHandler((error, request, reply) => {
    const failure = failureOfRequest(error, request, node.log);
    sendFailure(reply, failure, ({ message }) => ({ error: message }));
  });
  scope.addHook('onRoute', (route) => {
    route.schema = { ...route.schema, hide: true };
  });
  addRaftCacheRoutes(scope, options);
  addMinicacherRoutes(scope, options);
  addMinicacheRoutes(scope, options);
}
