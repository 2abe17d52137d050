// Tests the Publish RPC between real transports.
import { afterEach, expect, it } from '@jest/globals';
import type { FrameReceiver, MessageFrame, SubscriptionFrame } from '../../src/wire/pubsub.js';
import { type TestNode, TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
afterEach(() => nodes.stopAll());

class Recorder<Frame> implements FrameReceiver<Frame> {
  readonly frames: Frame[] = [];
  closed: 'failed' | undefined;

  onFrame(frame: Frame): void {
    this.frames.push(frame);
  }

  onAged(): void {
    throw new Error('a connection without TLS does not age');
  }

  onClosed(): void {
    this.closed = 'failed';
  }
}

const subscriptions: SubscriptionFrame = {
  subscriptions: [{ kind: 'pattern', name: '\xff*', count: 2 }],
  version: 3,
};

function serve({ transport }: TestNode): Recorder<MessageFrame>[] {
  const accepted: Recorder<MessageFrame>[] = [];
  transport.pubsub.serve({
    onPeersChanged: () => undefined,
    accept: (_peer, sender) => {
      sender.send(subscriptions, () => undefined);
      accepted.push(new Recorder());
      return accepted.at(-1)!;
    },
  });
  return accepted;
}

it('carries binary frames both ways, until the caller is no longer a member', async () => {
  const [one, two] = (await nodes.startConnected(2)) as [TestNode, TestNode];
  const accepted = serve(two);
  const opener = new Recorder<SubscriptionFrame>();
  const frame: MessageFrame = {
    messages: [
      { channel: '\x00\xfe', message: '', isSharded: true, key: undefined },
      { channel: '', message: '\x80', isSharded: false, key: '' },
    ],
    acknowledgedVersion: 7,
    hasGap: true,
    isLast: false,
  };
  one.transport.pubsub.open(two.identity.nodeUid, opener)?.send(frame, () => undefined);
  await until(() => opener.frames.length + (accepted[0]?.frames.length ?? 0) === 2, 'both frames');
  expect([opener.frames, accepted[0]!.frames]).toEqual([[subscriptions], [frame]]);
  two.transport.setPeers([]);
  expect(accepted[0]!.closed).toBe('failed');
  await until(() => opener.closed === 'failed', 'the stream to end');
});

it('delivers the last frames of a stream that is ended', async () => {
  const [one, two] = (await nodes.startConnected(2)) as [TestNode, TestNode];
  const accepted = serve(two);
  const opener = new Recorder<SubscriptionFrame>();
  const sender = one.transport.pubsub.open(two.identity.nodeUid, opener)!;
  const message = { channel: 'x', message: 'm'.repeat(100_000), isSharded: false, key: undefined };
  for (let at = 0; at < 5; at++) {
    sender.send({ messages: [message], acknowledgedVersion: 0 }, () => undefined);
  }
  sender.end();
  await until(() => opener.closed !== undefined, 'the stream to end');
  expect([accepted[0]?.frames.length, accepted[0]?.closed]).toEqual([5, 'failed']);
});

it('rejects a node that is not a member', async () => {
  const [one, two] = [await nodes.start(1), await nodes.start(2)];
  const accepted = serve(two);
  one.transport.setPeers([two.identity]);
  await until(() => one.transport.pubsub.connectedPeers().length === 1, 'the Raft connection');
  const opener = new Recorder<SubscriptionFrame>();
  one.transport.pubsub.open(two.identity.nodeUid, opener);
  await until(() => opener.closed !== undefined, 'the rejection');
  expect([opener.closed, opener.frames, accepted]).toEqual(['failed', [], []]);
});
