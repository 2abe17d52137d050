/** The size limits in force, which follow the settings. */
import { type DerivedLimits, deriveLimits, type Settings } from '@cashe/codec';

export class SizeLimits {
  readonly #payloadBytesDefault: number;
  #settings: Settings | undefined;
  #limits: DerivedLimits | undefined;

  /** `payloadBytesDefault` stands in for a request or reply limit that is set to 0. */
  constructor(payloadBytesDefault: number) {
    this.#payloadBytesDefault = payloadBytesDefault;
  }

  /** Settings are immutable, so the result is derived again only when they are replaced. */
  of(settings: Settings): DerivedLimits {
    if (this.#limits === undefined || settings !== this.#settings) {
      this.#settings = settings;
      this.#limits = this.#derive(settings);
    }
    return this.#limits;
  }

  #derive(settings: Settings): DerivedLimits {
    const { valueBytesMax, requestBytesMax, replyBytesMax } = settings;
    return deriveLimits(valueBytesMax, {
      requestBytesMax: requestBytesMax || this.#payloadBytesDefault,
      replyBytesMax: replyBytesMax || this.#payloadBytesDefault,
    });
  }
}
