/**
 * Keeps `cluster.suggested_key_groups` on the meta group's leader: the busy families that nodes
 * report, if they fit a shard. See docs/internals/sharding.md#key-groups.
 *
 * As a setting they survive restarts, and every node can show them. A lost report is repeated in
 * the next busy minute.
 *
 * Keys without a key group are spread evenly, so sizes are estimated from up to three of this
 * node's replicas, and again at the split. That misses a large collection in another shard.
 */
import {
  addGroupsCommand,
  Code,
  groupText,
  joinKeyGroups,
  KeyGroups,
  type KeyPattern,
  noKeyGroups,
} from '@cashe/codec';
import { hasOneShard } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import { fittingGroups, measuredShards } from './group-fit.js';

type Meta = Pick<Replica, 'store' | 'isSettled' | 'proposeControl' | 'term'>;

interface SuggestionParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly replicas: () => Iterable<Pick<Replica, 'store'>>;
}

interface Candidate {
  readonly patterns: readonly KeyPattern[];
  reportedMs: number;
  measuredMs: number;
  fits: boolean;
}

/** Longer than a day, so that the group of a nightly job stays. */
const KEEP_MS: number = 48 * 3_600_000;
/** Measuring reads thousands of keys in each shard, so it is rare. */
const MEASURE_MS = 600_000;
const STEP_MS = 500;
const CANDIDATES_MAX = 64;

export class GroupSuggestions {
  readonly #parts: SuggestionParts;
  readonly #meta: Meta;
  readonly #candidates = new Map<string, Candidate>();
  #term = 0;
  #nextStepMs = Number.NEGATIVE_INFINITY;
  #isRecording = false;

  constructor(parts: SuggestionParts, meta: Meta) {
    this.#parts = parts;
    this.#meta = meta;
  }

  add(patterns: readonly KeyPattern[], fits = false): void {
    const candidates = this.#candidates;
    const [name, reportedMs] = [groupText(patterns), this.#parts.clock.nowMs()];
    const known = candidates.get(name) ?? { patterns, fits, measuredMs: -Infinity };
    candidates.set(name, { ...known, reportedMs });
    if (candidates.size <= CANDIDATES_MAX) return;
    const [oldest] = [...candidates].sort(([, a], [, b]) => a.reportedMs - b.reportedMs)[0]!;
    candidates.delete(oldest);
  }

  step(): void {
    const { isSettled, store, term } = this.#meta;
    const nowMs = this.#parts.clock.nowMs();
    if (!isSettled || this.#isRecording || nowMs < this.#nextStepMs) return;
    this.#nextStepMs = nowMs + STEP_MS;
    const recorded = store.settings().suggestedKeyGroups;
    if (term !== this.#term) {
      this.#term = term;
      for (const patterns of KeyGroups.parse(recorded).patterns) this.add(patterns, true);
    }
    for (const [name, { patterns, reportedMs }] of this.#candidates) {
      const isApplied = store.slots.keys.groups.keepsTogether(patterns);
      if (isApplied || nowMs - reportedMs > KEEP_MS) this.#candidates.delete(name);
    }
    const due = [...this.#candidates.values()].find((one) => nowMs - one.measuredMs > MEASURE_MS);
    if (due !== undefined) this.#measure(due, nowMs);
    const suggested = this.#suggested();
    if (suggested.text !== recorded) this.#record(suggested, KeyGroups.parse(recorded));
  }

  #suggested(tried?: Candidate): KeyGroups {
    const chosen = [...this.#candidates.values()].filter((one) => one.fits || one === tried);
    return joinKeyGroups(noKeyGroups, new KeyGroups(chosen.map(({ patterns }) => patterns)));
  }

  /** A family may unite groups, so it is measured with those that it would join. */
  #measure(candidate: Candidate, nowMs: number): void {
    const { store } = this.#meta;
    const shards = measuredShards(this.#parts.replicas());
    const all = joinKeyGroups(store.slots.keys.groups, this.#suggested(candidate));
    const isFirst = candidate.measuredMs === -Infinity;
    const fits = fittingGroups(store, shards, all).keepsTogether(candidate.patterns);
    if (!fits && (isFirst || candidate.fits)) {
      const keyGroup = groupText(candidate.patterns);
      this.#parts.log.info('a busy key group is too large for one shard', { keyGroup });
    }
    candidate.fits = fits;
    candidate.measuredMs = nowMs;
  }

  #record(suggested: KeyGroups, before: KeyGroups): void {
    const { store } = this.#meta;
    const changes = { suggestedKeyGroups: suggested.text };
    const control = { kind: 'changeSettings', changes, revision: 0 } as const;
    this.#isRecording = this.#meta.proposeControl(control, Infinity, ({ code }) => {
      this.#isRecording = false;
      if (code !== Code.OK || hasOneShard(store.groups())) return;
      const added = suggested.patterns.filter((patterns) => !before.keepsTogether(patterns));
      for (const keyGroup of added.map(groupText)) {
        const remedy = addGroupsCommand(keyGroup);
        this.#parts.log.warn('commands often span shards', { keyGroup, remedy });
      }
    });
  }
}
