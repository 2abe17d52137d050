/**
 * Turns the generated table of methods into functions. An RPC with a batched form (`local`) runs on
 * the client's own engine. Any other RPC, such as a newly added one, is sent separately.
 */

import { checkedOptions } from '@cashe/engine/api';
import { abortedError } from '../calls/callers.js';
import { noOptions } from '../calls/calls.js';
import { endable, endingWith } from '../calls/iterators.js';
import { callTable } from '../calls/rpc/call-options.js';
import type { GrpcCallOptions } from '../calls/rpc/types.js';
import { withEntryErrors } from './entry-statuses.js';
import { valueAt } from './field-paths.js';
import { fields } from './gen/schema.js';
import { grpcErrorFor, grpcErrorOf, type LocalCall } from './local-call.js';
import { MessageType } from './message-type.js';
import { type PageCall, pagesOf } from './pages.js';
import { type RemoteParts, remoteStream, remoteUnary } from './remote-calls.js';
import { checkedRequest } from './request.js';
import type { StreamCall } from './resumed-call.js';
import { Rpc } from './rpc.js';
import type { Message, Method, Methods } from './schema.js';

type Call = (request?: unknown, options?: GrpcCallOptions) => unknown;

export interface CallForms {
  readonly local?: LocalCall | undefined;
  /** Runs a stream that resumes, whatever its options. */
  readonly resumed?: StreamCall | undefined;
  /** Sends an unbatched call. If set, this function is used instead of `remoteUnary`. */
  readonly alone?: ((request: Message, options: GrpcCallOptions) => Promise<object>) | undefined;
}

export function serviceOf(
  service: string,
  methods: Methods[string],
  parts: RemoteParts,
  formsOf?: (rpc: Rpc) => CallForms,
): object {
  const calls: Record<string, Call> = {};
  for (const [name, method] of Object.entries(methods)) {
    const call = callOf(`${service}.${name}`, method, parts, formsOf);
    const { paging, entryStatuses } = method;
    calls[name] = call;
    if (entryStatuses !== undefined) {
      calls[name] = (request, options) =>
        withEntryErrors(method, request, call(request, options) as Promise<Message>);
    }
    if (paging === undefined) continue;
    const { total: _, ...onePage } = paging;
    const paged = { ...method, paging: onePage };
    const page = callOf(`${service}.${name}`, paged, parts, formsOf, true) as PageCall;
    const check = checkerOf(method);
    calls[`${name}Pages`] = (request, options) =>
      pagesOf(`${service}.${name}Pages`, method, page, () => check(request), options);
  }
  return calls;
}

function checkerOf({ request }: Method): (given: unknown) => Message {
  let type: MessageType | undefined;
  return (given) => {
    type ??= new MessageType(request, fields);
    try {
      return checkedRequest(type, given);
    } catch (error) {
      throw grpcErrorOf(error);
    }
  };
}

function callOf(
  name: string,
  method: Method,
  parts: RemoteParts,
  formsOf?: (rpc: Rpc) => CallForms,
  isChecked = false,
): Call {
  // Most programs use few of the RPCs, so each RPC is prepared on its first call.
  let rpc: Rpc | undefined;
  let forms: CallForms = {};
  const start: Call = (given, givenOptions = noOptions) => {
    if (rpc === undefined) {
      rpc = new Rpc(name, method, fields);
      forms = formsOf?.(rpc) ?? forms;
    }
    const options: GrpcCallOptions =
      givenOptions === noOptions ? noOptions : checkedOptions(givenOptions, callTable);
    const request = isChecked ? (given as Message) : rpc.checked(given);
    const result = run(rpc, request, options);
    return method.omission
      ? withOmissions(method.omission, request, result as Promise<Message>)
      : result;
  };
  const run = (rpc: Rpc, request: Message, options: GrpcCallOptions): unknown => {
    if (forms.resumed !== undefined) return forms.resumed(request, options);
    if (forms.alone !== undefined)
      return startUnary(rpc, forms.local, forms.alone, request, options);
    return (method.isStream ? remoteStream : remoteUnary)(rpc, parts, request, options);
  };
  if (method.isStream) {
    return (request, options) =>
      endable(async function* (ended) {
        try {
          yield* endingWith(ended, start(request, options) as AsyncIterableIterator<object>);
        } catch (error) {
          throw grpcErrorOf(error);
        }
      });
  }
  return (request, options) => {
    try {
      return start(request, options);
    } catch (error) {
      return Promise.reject(grpcErrorOf(error));
    }
  };
}

function startUnary(
  rpc: Rpc,
  local: CallForms['local'],
  alone: NonNullable<CallForms['alone']>,
  request: Message,
  options: GrpcCallOptions,
): Promise<object> {
  const { signal, timeoutMs } = options;
  const isAlone = options.metadata ?? options.endpoint ?? options.retry === false;
  try {
    if (local !== undefined && signal?.aborted) throw abortedError(signal, undefined);
    if (local !== undefined && !isAlone) {
      return local(request, options === noOptions ? options : { signal, timeoutMs });
    }
    if (local === undefined) return alone(request, options);
    return alone(request, options).catch((error) => {
      throw grpcErrorFor(rpc.keyIn(request), error);
    });
  } catch (error) {
    throw grpcErrorFor(rpc.keyIn(request), error);
  }
}

/** Marks the items whose values a request has left out, so that `setMany` does not copy them. */
function withOmissions(
  { flag, list }: NonNullable<Method['omission']>,
  request: Message,
  pending: Promise<Message>,
): Promise<Message> {
  if (!valueAt(request, flag)) return pending;
  return pending.then((response) => {
    for (const item of response[list] as Message[]) item['isValueOmitted'] = true;
    return response;
  });
}
