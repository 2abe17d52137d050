/**
 * Keeps apart the responses of fetch handlers. Routers strip the prefix of a mount, so two handlers
 * can get one URL. Instances recognize a handler by its name and its source text. If a client has
 * two that agree in both, as all Hono applications do, nothing says which is which in another
 * process or deployment. Each then keeps its responses to itself.
 */
import { randomUUID } from 'node:crypto';
import { quoted } from '@cashe/codec/api';
import { digestOf } from './stored-response.js';

/** On a client, the number of handlers with each version. */
const COUNTS: unique symbol = Symbol.for('cashe.http.handlerCounts');

export class HandlerIdentity {
  /** The version of the cached function. */
  readonly version: string;
  readonly #counts: Map<string, number>;
  readonly #ownPrefix = `${randomUUID()} `;

  constructor(
    client: object & { [COUNTS]?: Map<string, number> },
    handler: object,
    name: string,
    version: string | number | undefined,
  ) {
    this.version = `${digestOf(`${name} ${handler}`).slice(0, 8)}.${version ?? ''}`;
    client[COUNTS] ??= new Map();
    this.#counts = client[COUNTS];
    const count = (this.#counts.get(this.version) ?? 0) + 1;
    this.#counts.set(this.version, count);
    if (count !== 2) return;
    process.emitWarning(
      `two handlers of fetchCache have the name ${quoted(name)} and the same source text, so ` +
        'they share no responses with other instances: create each once, with its own `name`',
      { code: 'CASHE_NAME_REUSED' },
    );
  }

  /** It changes when the client gets a second such handler. */
  get keyPrefix(): string {
    return this.#counts.get(this.version) === 1 ? '' : this.#ownPrefix;
  }
}
