/** The generated stubs on one channel, set up as docs/guides/grpc.md advises. */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { clientCredentialsOf } from '@cashe/bench';
import { Client, Metadata, type MethodDefinition } from '@grpc/grpc-js';
import type { Outcomes } from './ledger.js';
import type { Target } from './messages.js';

const serviceConfig = new URL('../../../../../proto/grpc-service-config.json', import.meta.url);
/** Shorter than the loss of a node lasts, so that a call cannot simply wait for its end. */
export const deadlineMs = 20_000;

export class GrpcClient implements Outcomes {
  readonly #client: Client;

  constructor({ endpoints, certs }: Target) {
    this.#client = new Client(`ipv4:${endpoints.join()}`, clientCredentialsOf(certs), {
      'grpc.service_config': readFileSync(serviceConfig, 'utf8'),
      'grpc.keepalive_time_ms': 10_000,
      'grpc.keepalive_timeout_ms': 5_000,
      'grpc.keepalive_permit_without_calls': 1,
      'grpc.max_reconnect_backoff_ms': 5_000,
      'grpc.ssl_target_name_override': 'localhost',
      'grpc.enable_http_proxy': 0,
    });
  }

  call<Request, Response>(
    { path, requestSerialize, responseDeserialize }: MethodDefinition<Request, Response>,
    request: Request,
    idempotencyKey: string = randomUUID(),
    timeoutMs: number = deadlineMs,
  ): Promise<Response> {
    const metadata = new Metadata({ waitForReady: true });
    metadata.set('idempotency-key', idempotencyKey);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadata,
        { deadline: Date.now() + timeoutMs },
        (error, response) => (error === null ? resolve(response as Response) : reject(error)),
      );
    });
  }

  /** An error's outcome describes only the last of the channel's attempts. */
  isNotCommitted(): boolean {
    return false;
  }

  resends(): number {
    return 0;
  }
}
