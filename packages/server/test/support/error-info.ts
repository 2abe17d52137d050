/** Decodes the details of a gRPC error with a protobuf library instead of the server's code. */
import type { Metadata } from '@grpc/grpc-js';
import { parse } from 'protobufjs';

const { root } = parse(`syntax = "proto3";
  message Status { int32 code = 1; string message = 2; repeated Detail details = 3; }
  message Detail { string type = 1; Info info = 2; }
  message Info { string reason = 1; string domain = 2; map<string, string> metadata = 3; }`);

export function statusDetailsOf(metadata: Metadata) {
  return root.lookupType('Status').decode(metadata.get('grpc-status-details-bin')[0]).toJSON();
}

export function errorInfoOf(metadata: Metadata) {
  return statusDetailsOf(metadata).details[0].info;
}
