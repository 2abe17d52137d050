/** Serves every call of data.proto with one handler, which runs its command as Execute does. */
import type { GrpcLimits } from '../../../config/grpc-limits.js';
import type { CommandExecutor } from '../../shared/commands/execute.js';
import { receivingBytes } from '../received.js';
import type { UnaryHandler, UnaryMethods } from '../unary-methods.js';
import { argumentsOf, complete } from './arguments.js';
import type { DataCall, RequestValues } from './data-call.js';
import { dataCalls } from './gen/calls.js';
import { openPage, pageReply } from './pages.js';
import { decodeRequest } from './requests.js';
import { encodeResponse, itemsOf } from './responses.js';

export interface DataServicesOptions {
  readonly limits: Pick<GrpcLimits, 'answerBytesMax'>;
  readonly unary: UnaryMethods;
  readonly commands: CommandExecutor;
}

export function addDataServices(options: DataServicesOptions): void {
  for (const call of dataCalls) {
    const decode = (bytes: Buffer): RequestValues => decodeRequest(call.request, bytes);
    const definition = receivingBytes(call, decode, (bytes: Uint8Array) => bytes);
    options.unary.add(definition, call.verb, handlerOf(call, options));
  }
}

function handlerOf(
  call: DataCall,
  { commands, limits }: DataServicesOptions,
): UnaryHandler<RequestValues, Uint8Array> {
  return async (values, context) => {
    complete(call.request, values);
    const page = call.paging && openPage(call.paging, values);
    const database = Number(values.get('database')?.[0] ?? 0);
    const input = { args: argumentsOf(call, values), transaction: [], watches: [], database };
    let { reply } = await commands.run(input, context);
    if (call.isByKey) reply = itemsOf(reply)[1] ?? [];
    if (page !== undefined) reply = pageReply(page, reply, limits.answerBytesMax);
    return encodeResponse(call.response, reply);
  };
}
