/** Converts a node's replicated options to and from protobuf messages. */
import {
  CodecError,
  changesMessage,
  type NodeConfiguration,
  POLICY_LISTS,
  policyMessage,
  policyOf,
} from '@cashe/codec';
import type { ConfigurationRequest } from '@cashe/host';
import type { NodeConfiguration as ConfigurationMessage, DeclareRequest } from '@cashe/proto';
import { changesOf } from './cluster-settings.js';

const STARTS: readonly ConfigurationRequest['start'][] = ['restart', 'join', 'upgrade'];

export function configurationMessage(node: NodeConfiguration): ConfigurationMessage {
  return { settings: changesMessage(node.settings), policy: policyMessage(node.policy) };
}

/** Throws a CodecError if a field is missing or has a value unknown to this release. */
export function configurationOf(message: ConfigurationMessage | undefined): NodeConfiguration {
  if (message?.settings === undefined || message.policy === undefined) {
    throw new CodecError('it needs both settings and policy');
  }
  return { settings: changesOf(message.settings), policy: policyOf(message.policy) };
}

export function declareMessage(request: ConfigurationRequest): DeclareRequest {
  const { edited, nodeUid, omitted, seen, start } = request;
  const configuration = configurationMessage(request);
  const lists = { edited: [...edited], omitted: [...omitted], seen: [...seen] };
  return { configuration, defaults: changesMessage({}), ...lists, nodeUid, start };
}

export function declareRequestOf(message: DeclareRequest): ConfigurationRequest {
  const { configuration, edited, nodeUid, seen } = message;
  const start = STARTS.find((one) => one === message.start);
  if (start === undefined) throw new CodecError('DeclareRequest: the start is missing or unknown');
  const omitted = POLICY_LISTS.filter((list) => message.omitted.includes(list));
  return { ...configurationOf(configuration), nodeUid, edited, omitted, seen, start };
}
