/** The size limits in force, which follow the settings and the members' releases. */
import { type DerivedLimits, deriveLimits, LARGE_FORMAT, type Settings } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';

export class SizeLimits {
  readonly #payloadBytesDefault: number;
  #settings: Settings | undefined;
  #nodes: readonly NodeRecord[] | undefined;
  #limits: DerivedLimits | undefined;

  /** `payloadBytesDefault` stands in for a request or reply limit that is set to 0. */
  constructor(payloadBytesDefault: number) {
    this.#payloadBytesDefault = payloadBytesDefault;
  }

  /** Both arguments are immutable, so the result is derived again only when one is replaced. */
  of(settings: Settings, nodes: readonly NodeRecord[]): DerivedLimits {
    if (this.#limits === undefined || settings !== this.#settings || nodes !== this.#nodes) {
      this.#settings = settings;
      this.#nodes = nodes;
      this.#limits = this.#derive(settings, nodes);
    }
    return this.#limits;
  }

  #derive(settings: Settings, nodes: readonly NodeRecord[]): DerivedLimits {
    const { valueBytesMax, requestBytesMax, replyBytesMax } = settings;
    if (nodes.some((node) => node.formatVersionMax < LARGE_FORMAT)) {
      return deriveLimits(valueBytesMax);
    }
    return deriveLimits(valueBytesMax, {
      requestBytesMax: requestBytesMax || this.#payloadBytesDefault,
      replyBytesMax: replyBytesMax || this.#payloadBytesDefault,
    });
  }
}
