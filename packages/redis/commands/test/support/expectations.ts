// Helpers for tests that use the model server.
import { decodeReply, unitOf } from '@cashe/codec';
import { expect } from '@jest/globals';

/** Matches an error reply whose text contains the string or matches the pattern. */
export function errorWith(text) {
  const matcher =
    typeof text === 'string' ? expect.stringContaining(text) : expect.stringMatching(text);
  return { kind: 'error', text: matcher };
}

/** Builds a unit from a command whose arguments are separated by spaces. */
export function unit(line) {
  return unitOf(line.split(' '));
}

export function transaction(...lines) {
  return { commands: lines.map((line) => line.split(' ')), isTransaction: true, watches: [] };
}

export function repliesOf(result) {
  return result.replies.map(decodeReply);
}

/** An authorizer that grants each permission on one prefix. */
export function granting(prefixes) {
  const allows = (permission, key) =>
    permission in prefixes && key.startsWith(prefixes[permission]);
  return {
    allows,
    check: (permission, key) => (allows(permission, key) ? undefined : `needs ${permission}`),
  };
}
