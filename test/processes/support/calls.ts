/** Unary calls with the generated clients, as promises. */
import {
  type ChannelCredentials,
  type Client,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';

type Method<Request, Response> = (
  request: Request,
  metadata: Metadata,
  options: { readonly deadline: number },
  done: (error: ServiceError | null, response: Response) => void,
) => unknown;

type ClientClass<C extends Client> = new (
  address: string,
  channelCredentials: ChannelCredentials,
  options: object,
) => C;

/** Opens a client with its own connection, so that a paused node does not block calls to others. */
export function openClient<C extends Client>(Class: ClientClass<C>, address: string): C {
  return new Class(address, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_retries': 0,
  });
}

export function call<Request, Response>(
  client: Client,
  method: Method<Request, Response>,
  request: Request,
  timeoutMs = 10_000,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const deadline = Date.now() + timeoutMs;
    method.call(client, request, new Metadata(), { deadline }, (error, response) => {
      if (error === null) resolve(response);
      else reject(error);
    });
  });
}

/** Returns the error of a call that is expected to fail. */
export function failure<Request, Response>(
  client: Client,
  method: Method<Request, Response>,
  request: Request,
  timeoutMs?: number,
): Promise<ServiceError> {
  return call(client, method, request, timeoutMs).then(
    () => Promise.reject(new Error('the call succeeded')),
    (error: ServiceError) => error,
  );
}
