/**
 * Silences the console output of grpc-js; the failures that matter are also returned as errors. The
 * setting affects the whole process, so the CLI sets it and the embedding API does not.
 */
import { logVerbosity, setLogVerbosity } from '@grpc/grpc-js';

/** Does nothing if the environment sets a gRPC verbosity. */
export function quietGrpc(environment: NodeJS.ProcessEnv): void {
  const requested = environment['GRPC_VERBOSITY'] ?? environment['GRPC_NODE_VERBOSITY'];
  if (requested === undefined) setLogVerbosity(logVerbosity.NONE);
}
