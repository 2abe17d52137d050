/**
 * A node of the skeleton, the baseline that does only Cashe's networking and fsyncs. Run it as
 * `node.js PORT FILE PEER...`. It acts as leader for any client request, responding to a write once
 * a majority has synced it and to a read once one peer has replied.
 */
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { bodyBytesOf, frameOf, openStream, readFrame, streamMethod } from './frames.js';
import { SkeletonLog } from './log.js';

type Incoming = ServerDuplexStream<Buffer, Buffer>;

/** A majority of three nodes. The skeleton's size is fixed. */
const majority = 2;

class SkeletonNode {
  readonly #log: SkeletonLog;
  readonly #peers: readonly string[];
  /**
   * Streams to the peers. They are opened on the first request, by which time all peers are
   * listening.
   */
  #followers: readonly ReturnType<typeof openStream>[] | undefined;
  /** Maps a request number to the callback that counts its acknowledgements. */
  readonly #open: Map<number, () => void> = new Map();
  #lastNumber = 0;

  constructor(file: string, peers: readonly string[]) {
    this.#log = new SkeletonLog(file);
    this.#peers = peers;
  }

  #connect(): readonly ReturnType<typeof openStream>[] {
    return this.#peers.map((address) => {
      const stream = openStream(address);
      stream.on('data', (response: Buffer) => this.#open.get(readFrame(response).number)?.());
      return stream;
    });
  }

  accept(stream: Incoming): void {
    stream.on('error', () => undefined); // The client disconnected.
    stream.on('data', (frame: Buffer) => {
      if (readFrame(frame).isCopy) this.#follow(stream, frame);
      else this.#lead(stream, frame);
    });
    stream.on('end', () => stream.end());
  }

  #follow(stream: Incoming, frame: Buffer): void {
    const head = readFrame(frame);
    const response = (): boolean => stream.write(frameOf(head, 0));
    if (head.isWrite) this.#log.append(frame, response);
    else response();
  }

  #lead(stream: Incoming, frame: Buffer): void {
    const head = readFrame(frame);
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    let voices = 0;
    const count = (): void => {
      voices += 1;
      if (voices === majority) stream.write(frameOf(head, head.responseBytes));
      if (voices > this.#peers.length) this.#open.delete(number);
    };
    this.#open.set(number, count);
    const query = frameOf({ ...head, isCopy: true, number }, head.isWrite ? bodyBytesOf(frame) : 0);
    this.#followers ??= this.#connect();
    for (const follower of this.#followers) follower.write(query);
    if (head.isWrite) this.#log.append(query, count);
    else count();
  }
}

const [port = '', file = '', ...peers] = process.argv.slice(2);
const node = new SkeletonNode(file, peers);
const server = new Server({ 'grpc.enable_channelz': 0 });
server.addService({ frames: streamMethod }, { frames: (call: Incoming) => node.accept(call) });
server.bindAsync(`127.0.0.1:${port}`, ServerCredentials.createInsecure(), (error) => {
  if (error !== null) throw error;
  process.send?.({ id: 0 });
});
process.once('disconnect', () => process.exit());
