import { type Bytes, binaryOfReply, encodeReply, ReplyShortener } from '@cashe/codec';
import { sha256Of } from '@cashe/frontend/system';
import { Quotas } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { ReplyHolder } from '../src/reply-holder.js';

const OK = '+OK\r\n';

function holderWith(replyRoom = Infinity) {
  const input = new Quotas('portBytes', () => 1 << 30);
  const heldReplies = new Quotas('portBytes', () => 1 << 30);
  const owner = {
    origin: { principal: 'a', address: 'b' },
    port: { heldReplies, input },
    replyRoom,
  };
  return { heldReplies, input, holder: new ReplyHolder(owner, 0) };
}

describe('held replies', () => {
  // Few different elements, so that pieces repeat. Some look like the syntax around them.
  const text = fc
    .tuple(fc.constantFrom('a', '&*1\r\n:0\r\n', '$9\n'), fc.constantFrom(0, 40, 3000))
    .map(([part, count]) => part.repeat(count));
  const element = fc.oneof(text, fc.constantFrom(null, 7));
  const reply = fc
    .oneof(text, fc.array(fc.oneof(element, fc.array(element))))
    .map((one) => encodeReply(one, 3));
  const evaluation = fc.record({
    isLocal: fc.boolean(),
    units: fc.array(fc.record({ real: reply, isRejected: fc.boolean() })),
  });

  it('restore whichever evaluation commits, whatever was predicted', () => {
    const room = fc.constantFrom(0, 50_000, Infinity);
    const evaluations = fc.array(evaluation, { maxLength: 3 });
    const property = fc.property(fc.array(reply), evaluations, room, (predicted, given, bytes) => {
      const { heldReplies, holder } = holderWith(bytes);
      holder.predict(predicted);
      holder.announce(64);
      const results = given.map(({ isLocal, units }) => {
        const shortener = new ReplyShortener(
          isLocal ? holder : { digests: holder.digests },
          sha256Of,
        );
        return units.map(({ isRejected, real }, at) => {
          const short = shortener.shorten(at % 2 ? Buffer.from(real, 'latin1') : real, at);
          if (isRejected) shortener.discard(at);
          return isRejected ? '-OOM\r\n' : short;
        });
      });
      const expected = given.map(({ units }) =>
        units.map(({ isRejected, real }) => (isRejected ? '-OOM\r\n' : real)),
      );
      expect(results.map((one) => holder.expand(one).map(binaryOfReply))).toEqual(expected);
      expect(heldReplies.total).toBeLessThanOrEqual(bytes);
      holder.release();
      expect([holder.keep('late', 0), heldReplies.total]).toEqual([undefined, 0]);
    });
    fc.assert(property, { numRuns: 60 });
  });

  it('count as buffered input', () => {
    const { heldReplies, holder, input } = holderWith();
    expect([holder.keep(OK, 0), input.total]).toEqual([0, OK.length]);
    input.add({ principal: 'other', address: 'c' }, 1 << 30);
    expect(holder.keep(OK, 1)).toBeUndefined();
    holder.release();
    expect([heldReplies.total, input.total]).toEqual([0, 1 << 30]);
  });

  it('lose only a few pieces, and only once, if another client has changed a collection', () => {
    const items: Bytes[] = Array.from({ length: 10_000 }, (_, at) => `member:${at}`);
    const { holder } = holderWith();
    holder.predict([encodeReply(items, 2)]);
    holder.announce(Infinity);
    const shortener = new ReplyShortener({ digests: holder.digests }, sha256Of);
    const real = encodeReply(items.toSpliced(100, 0, 'new'), 2);
    expect(shortener.shorten(real, 0).length).toBeLessThan(real.length / 10);
    expect(shortener.shorten(real, 1).length).toBeLessThan(real.length / 100);
  });
});
