/**
 * Finds the families of keys that commands often use together, from a sample of one node's
 * commands. See docs/internals/sharding.md#key-groups.
 */
import {
  commonPatterns,
  detached,
  familyOf,
  groupText,
  joinKeyGroups,
  KeyGroups,
  type KeyPattern,
  noKeyGroups,
  type UsedKey,
} from '@cashe/codec';

/** A family is busy if this many of one window's samples belong to it. */
const BUSY_CALLS = 100;
const WINDOW_MS = 60_000;
/** A token bucket limits the samples, because finding a family costs more than most commands. */
const SAMPLES_PER_MS = 0.02;
const SAMPLES_BURST = 200;
const FAMILIES_MAX = 64;
const FAMILY_PATTERNS_MAX = 64;
const NEW_PATTERNS_MAX = 8;

interface Family {
  readonly patterns: readonly KeyPattern[];
  calls: number;
}

/**
 * A busy family is not sampled for the rest of the window, so that the busiest one does not hide
 * the others. Each family must be busy by itself before it is joined with those that overlap it:
 * one rare script must not tie a cache to a busy queue.
 */
export class BusyKeys {
  /** The configured groups and this window's busy families, whose commands need no more samples. */
  groups: KeyGroups = noKeyGroups;
  readonly #report: (patterns: readonly KeyPattern[]) => void;
  #configured: KeyGroups = noKeyGroups;
  /** Adds patterns such as `*:inbox*`, for keys that have names in place of ids. */
  #known: KeyGroups = noKeyGroups;
  #families = new Map<string, Family>();
  #samplesLeft = 0;
  #tickedMs = Number.NEGATIVE_INFINITY;
  #windowEndMs = Number.NEGATIVE_INFINITY;

  /** `report` is called once per window for each busy family. */
  constructor(report: (patterns: readonly KeyPattern[]) => void) {
    this.#report = report;
  }

  sample(keys: readonly UsedKey[]): void {
    if (this.#samplesLeft < 1 || areTogether(keys, this.groups)) return;
    this.#samplesLeft -= 1;
    const patterns = familyOf(keys, this.#known);
    if (patterns === undefined || patterns.length > FAMILY_PATTERNS_MAX) return;
    if (this.#families.size === 0) this.#windowEndMs = this.#tickedMs + WINDOW_MS;
    if (this.#families.size === FAMILIES_MAX) this.#generalize();
    const name = groupText(patterns).split(' ').sort().join(' ');
    const family = this.#families.get(name) ?? {
      patterns: patterns.map(({ kind, text }) => ({ kind, text: detached(text) })),
      calls: 0,
    };
    this.#families.set(name, family);
    if (++family.calls !== BUSY_CALLS) return;
    this.groups = joinKeyGroups(this.groups, new KeyGroups([family.patterns]));
    this.#report(family.patterns);
  }

  tick(nowMs: number, configured: KeyGroups): void {
    const earned = (nowMs - this.#tickedMs) * SAMPLES_PER_MS;
    this.#samplesLeft = Math.min(SAMPLES_BURST, this.#samplesLeft + earned);
    this.#tickedMs = nowMs;
    if (nowMs < this.#windowEndMs && configured.text === this.#configured.text) return;
    this.#windowEndMs = Number.POSITIVE_INFINITY;
    this.#configured = configured;
    this.#known = configured;
    this.groups = configured;
    this.#families.clear();
  }

  /** Many families may be instances of one. Also forgets the less frequent half. */
  #generalize(): void {
    const ranked = [...this.#families].sort(([, one], [, other]) => other.calls - one.calls);
    const common = commonPatterns(ranked.flatMap(([, { patterns }]) => patterns));
    const added = common.slice(0, NEW_PATTERNS_MAX).map((pattern) => [pattern]);
    this.#known = joinKeyGroups(this.#known, new KeyGroups(added));
    this.#families = new Map(ranked.slice(0, FAMILIES_MAX / 2));
  }
}

function areTogether(keys: readonly UsedKey[], groups: KeyGroups): boolean {
  const groupOf = ({ tag, database }: UsedKey): unknown => groups.ruleOf(tag, database)?.group;
  const first = groupOf(keys[0]!);
  return first !== undefined && keys.every((key) => groupOf(key) === first);
}
