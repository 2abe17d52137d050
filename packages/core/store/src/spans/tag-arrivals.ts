/**
 * Remembers which tags the recent spans gave to keys, so that an invalidation can find out whether
 * a key has escaped it. The client's escape-check.ts has the rule. This is not replicated state: a
 * replica that knows less only makes the client invalidate again.
 *
 * The client also invalidates again if a shard has lost slots meanwhile, or reports different slots
 * for two ops of one `invalidateTags`.
 */
import {
  type Bytes,
  binaryOfText,
  type DecodedEffect,
  EffectKind,
  hashOfBinary,
  type SpanId,
  type TagArrival,
  tagsOfEffect,
  wildcardsOf,
} from '@cashe/codec';

type Changes = readonly (readonly DecodedEffect[])[];

interface AppliedSpan {
  readonly id: SpanId;
  /** The shard's revision before the span. */
  readonly revision: number;
  /** The hashes of its tags, or undefined if it has too many, and counts as having every tag. */
  readonly tags: readonly number[] | undefined;
}

/** Several seconds' worth, because one span runs at a time. */
const SPANS_MAX = 1024;
const TAGS_PER_SPAN_MAX = 256;

export const noSpan: SpanId = { term: 0, number: 0 };

export class TagArrivals {
  #spans: AppliedSpan[] = [];
  /** The newest span that is no longer listed. */
  #forgotten: Omit<AppliedSpan, 'tags'> | undefined;

  applied({ number, term }: SpanId, revision: number, changes: Changes): void {
    this.#spans.push({ id: { term, number }, revision, tags: tagsIn(changes) });
    if (this.#spans.length > SPANS_MAX) this.#forgotten = this.#spans.shift();
  }

  /** A snapshot has only the id of its latest span. */
  restored({ number, term }: SpanId, revision: number): void {
    this.#spans = [];
    this.#forgotten = term === 0 ? undefined : { id: { term, number }, revision };
  }

  /** A prepared span counts as applied, because other shards may have applied it already. */
  since(
    revision: number,
    invalidated: readonly Bytes[],
    prepared: SpanId | undefined,
    effects: Changes,
  ): TagArrival {
    const forgotten = this.#forgotten;
    if (forgotten !== undefined && forgotten.revision >= revision) {
      return { before: forgotten.id, arrival: noSpan };
    }
    const lastAt = this.#spans.findLastIndex((span) => span.revision < revision);
    const later = this.#spans.slice(lastAt + 1);
    if (prepared !== undefined) later.push({ id: prepared, revision, tags: tagsIn(effects) });
    const names =
      later.length === 0 ? [] : invalidated.flatMap((tag) => [tag, ...wildcardsOf(tag)]);
    const hashes = new Set(names.map((name) => hashOfBinary(name)));
    return {
      before: (this.#spans[lastAt] ?? forgotten)?.id ?? noSpan,
      arrival: later.find(({ tags }) => tags?.some((hash) => hashes.has(hash)) ?? true)?.id,
    };
  }
}

function tagsIn(changes: Changes): number[] | undefined {
  const hashes = new Set<number>();
  for (const effects of changes) {
    for (const effect of effects) {
      if (effect.kind !== EffectKind.TAG) continue;
      for (const tag of tagsOfEffect(effect)) hashes.add(hashOfBinary(binaryOfText(tag)));
      if (hashes.size > TAGS_PER_SPAN_MAX) return undefined;
    }
  }
  return [...hashes];
}
