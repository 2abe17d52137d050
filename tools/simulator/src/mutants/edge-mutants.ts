/**
 * Mutants (deliberate bugs) in code that the simulator does not run. Each can be detected only by
 * the test that it names.
 */
import type { Mutant } from './mutant.js';

export const edgeMutants: readonly Mutant[] = [
  {
    name: 'revoked-at-rest',
    breaks: 'the HTTP port accepts revoked certificates',
    test: 'is disconnected on every port, while others are unaffected',
    find: 'if (error !== undefined) reject(socket, error);',
    put: "if (error === '') reject(socket, error);",
  },
  {
    name: 'sessions-without-room',
    breaks: 'an operator can set the session byte limit so low that all writes fail',
    test: 'is rejected if it would block writes',
    find: 'const error = rangeError(name, value, requestMin, requestMax);',
    put: 'const error = rangeError(name, value, Math.min(min, requestMin), requestMax);',
  },
  {
    name: 'denials-hide-changes',
    breaks: 'a flood of denied requests keeps a cluster change out of the audit log',
    test: 'still records cluster changes however many principals are denied',
    find: 'const totalLines = this.#totalLines.get(kind) ?? 0;',
    put: 'const totalLines = Math.max(0, ...this.#totalLines.values());',
  },
  {
    name: 'endings-at-once',
    breaks: 'thousands of timed-out streams are reset at once, blocking the event loop',
    test: 'resets the streams beyond',
    find: 'if (left-- === 0) break;',
    put: 'left -= 1;',
  },
  {
    name: 'revoked-at-grpc',
    breaks: 'the client and peer ports accept revoked certificates',
    test: 'is disconnected on every port, while others are unaffected',
    find: 'if (error !== undefined) return { code: status.UNAUTHENTICATED, message: error };',
    put: "if (error === '') return { code: status.UNAUTHENTICATED, message: error };",
  },
  {
    name: 'revoked-stays-open',
    breaks: 'a connection stays open when its certificate is revoked',
    test: 'is disconnected on every port, while others are unaffected',
    find: 'if (!isRevoked(revocations, chain)) continue;',
    put: 'if (revocations !== undefined || chain.length > 0) continue;',
  },
  {
    name: 'audit-has-log-level',
    breaks: 'a high log level also suppresses the audit log',
    test: 'gets audit lines at any level if there is no audit file',
    find: "const audit = winstonOf(options, 'info');",
    put: 'const audit = winstonOf(options, options.level);',
  },
  {
    name: 'founded-beyond-memory',
    breaks: "a new cluster's memory limit exceeds what its smallest member can hold",
    test: 'fits the memory limit to all members, or names the smallest',
    find: 'Math.min(defaultBytesMax, ...reported)',
    put: 'Math.max(defaultBytesMax, ...reported)',
  },
  {
    name: 'changed-beyond-memory',
    breaks: 'the memory limit can be raised beyond what a follower can hold',
    test: 'rejects a limit that a node cannot hold, naming that node',
    find: 'return memoryBudgetError(settings, [ownMemoryBudget, ...otherMemoryBudgets()]);',
    put: 'return memoryBudgetError(settings, [ownMemoryBudget]);',
  },
  {
    name: 'stop-awaits-sending',
    breaks: 'a stalled outgoing snapshot blocks shutdown',
    test: 'that stalls does not block shutdown of the',
    find: "for (const sender of [...this.#senders.keys()]) sender.abort('the node is stopping');",
    put: '',
  },
  {
    name: 'stop-awaits-receiving',
    breaks: 'a stalled incoming snapshot blocks shutdown',
    test: 'that stalls does not block shutdown of the',
    find: 'for (const upload of [...this.#uploads]) upload.fail(stopping);',
    put: '',
  },
  {
    name: 'compressed-inflated',
    breaks: 'compressed messages are decompressed without a size limit',
    test: 'are rejected without being inflated if they exceed the limit',
    find: '(size > MESSAGE_BYTES_LIMIT ? tooLarge() : undefined)',
    put: 'undefined',
  },
  {
    name: 'failed-snapshot-stays',
    breaks: 'each snapshot that fails leaves its file behind',
    test: 'that fails at any step leaves no file behind',
    find: 'this.#target.file.close(() => this.#unlink(error, done));',
    put: "this.#target.file.close(() => done(error, ''));",
  },
  {
    name: 'log-read-by-others',
    breaks: 'a new log file is readable by other users',
    test: 'is readable only by its owner from the moment it is created',
    find: "closeSync(openSync(file, 'a', LOG_FILE_MODE));",
    put: "closeSync(openSync(file, 'a'));",
  },
];
