/**
 * Wire format of the skeleton, a baseline that does only Cashe's networking and fsyncs. A frame is
 * a minimal header plus filler bytes in place of keys and values.
 */
import { Client, type ClientDuplexStream, credentials, type MethodDefinition } from '@grpc/grpc-js';

interface Frame {
  /** Whether the frame must be durable before the response is sent. */
  readonly isWrite: boolean;
  /** True for a frame replicated by a leader, false for one from the client. */
  readonly isCopy: boolean;
  /** Request id, echoed in the response. */
  readonly number: number;
  /** Payload size of the response. */
  readonly responseBytes: number;
}

const HEAD_BYTES = 9;
const WRITE = 1;
const COPY = 2;

export function frameOf(frame: Frame, bodyBytes: number): Buffer {
  const { isWrite, isCopy, number, responseBytes } = frame;
  const bytes = Buffer.alloc(HEAD_BYTES + bodyBytes, 120);
  bytes[0] = (isWrite ? WRITE : 0) | (isCopy ? COPY : 0);
  bytes.writeUInt32LE(number, 1);
  bytes.writeUInt32LE(responseBytes, 5);
  return bytes;
}

export function readFrame(bytes: Buffer): Frame {
  return {
    isWrite: (bytes.readUInt8(0) & WRITE) !== 0,
    isCopy: (bytes.readUInt8(0) & COPY) !== 0,
    number: bytes.readUInt32LE(1),
    responseBytes: bytes.readUInt32LE(5),
  };
}

export function bodyBytesOf(frame: Buffer): number {
  return frame.length - HEAD_BYTES;
}

/** The only RPC: a bidirectional gRPC stream of raw bytes. */
export const streamMethod: MethodDefinition<Buffer, Buffer> = {
  path: '/cashe.bench.Skeleton/Frames',
  requestStream: true,
  responseStream: true,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};

function same(bytes: Buffer): Buffer {
  return bytes;
}

/** Opens a stream to a node. The process exits if the stream fails. */
export function openStream(address: string): ClientDuplexStream<Buffer, Buffer> {
  const client = new Client(address, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
    'grpc.enable_channelz': 0,
  });
  const stream = client.makeBidiStreamRequest<Buffer, Buffer>(streamMethod.path, same, same);
  stream.on('error', () => process.exit());
  return stream;
}
