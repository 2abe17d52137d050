/** Gives gRPC errors a machine-readable reason, as a `google.rpc.ErrorInfo` in their trailers. */
import { createWriter } from '@cashe/codec';
import {
  Metadata,
  type ServerInterceptingCall,
  type ServerInterceptor,
  type StatusObject,
  status,
} from '@grpc/grpc-js';

const TRAILER = 'grpc-status-details-bin';
/** A script chooses its own error code, which need not fit ErrorInfo's format. */
const REASON = /^[A-Z][A-Z0-9_]{0,62}$/;

type Status = Pick<StatusObject, 'code' | 'details'> & { metadata?: Metadata | null | undefined };

/** Keeps an existing ErrorInfo. The default reason is `cashe-code`, or else the status's name. */
export function withErrorInfo(error: Status, cause: string = ''): StatusObject {
  const { code, details } = error;
  const metadata = error.metadata?.clone() ?? new Metadata();
  if (metadata.get(TRAILER).length > 0) return { code, details, metadata };
  const facts = {
    code: String(metadata.get('cashe-code')[0] ?? status[code]),
    outcome: String(metadata.get('cashe-outcome')[0] ?? 'unknown'),
  };
  const reason = REASON.test(cause) ? cause : facts.code;
  // Some clients, such as grpc-js, have no decoder for the details.
  metadata.set('cashe-reason', reason);
  // A google.rpc.Status, whose only detail is a google.protobuf.Any.
  const writer = createWriter();
  writer.uint(1, code);
  writer.string(2, details);
  writer.begin(3);
  writer.string(1, 'type.googleapis.com/google.rpc.ErrorInfo');
  writer.bytes(2, encodeErrorInfo(reason, facts));
  writer.end();
  metadata.set(TRAILER, Buffer.from(writer.finish()));
  return { code, details, metadata };
}

function encodeErrorInfo(reason: string, metadata: Readonly<Record<string, string>>): Uint8Array {
  const writer = createWriter();
  writer.string(1, reason);
  writer.string(2, 'cashe');
  for (const [key, value] of Object.entries(metadata)) {
    writer.begin(3);
    writer.string(1, key);
    writer.string(2, value);
    writer.end();
  }
  return writer.finish();
}

/** The trailers that end a call on a bare HTTP/2 stream. */
export function errorTrailers(error: Status): ReturnType<Metadata['toHttp2Headers']> {
  return {
    'grpc-status': error.code,
    'grpc-message': encodeURI(error.details),
    ...withErrorInfo(error).metadata.toHttp2Headers(),
  };
}

/** The status of a call that is rejected before any handler sees it. */
export function rejection(code: status, details: string): StatusObject {
  const metadata = new Metadata();
  metadata.set('cashe-outcome', 'not_committed');
  return { code, details, metadata };
}

/** Patches the call instead of wrapping it, to cover the errors that grpc-js raises itself. */
export const addErrorInfo: ServerInterceptor = (_method, call) => {
  const { sendStatus } = call;
  call.sendStatus = (sent) => {
    sendStatus.call(call, sent.code === status.OK ? sent : withErrorInfo(sent));
  };
  return call as ServerInterceptingCall;
};
