import { ClusterService } from '@cashe/proto';
import type { MethodDefinition } from '@grpc/grpc-js';
import * as requests from './gen/cluster-requests.js';

/** The cast narrows numbers to enums. Like ts-proto, `decode` passes on unknown values. */
function decodedBy<Request, Response>(
  method: MethodDefinition<Request, Response>,
  decode: (bytes: Buffer) => { readonly [Name in keyof Request]: unknown },
): MethodDefinition<Request, Response> {
  return { ...method, requestDeserialize: decode as (bytes: Buffer) => Request };
}

type Definition = {
  readonly [Name in keyof typeof ClusterService]: MethodDefinition<
    ReturnType<(typeof ClusterService)[Name]['requestDeserialize']>,
    ReturnType<(typeof ClusterService)[Name]['responseDeserialize']>
  >;
};

/**
 * The methods of Cluster. ts-proto keeps only the last occurrence of a message field, and does not
 * name a number that is too large, so requests with such fields have other decoders.
 */
export const clusterDefinition: Definition = {
  ...ClusterService,
  addMember: decodedBy(ClusterService.addMember, requests.decodeAddMemberRequest),
  changeSettings: decodedBy(ClusterService.changeSettings, requests.decodeChangeSettingsRequest),
  configureNode: decodedBy(ClusterService.configureNode, requests.decodeConfigureNodeRequest),
  setAccess: decodedBy(ClusterService.setAccess, requests.decodeSetAccessRequest),
};
