/** Turns the outbox's rows into invalidations, and is the SDK's data source for one pool. */
import type { Cashe, DataSource } from '@cashe/client';
import { DIGEST_CHARACTERS, Tags } from '../tags.js';
import type { Changes, Identity, Outbox } from './outbox.js';
import { Rounds } from './rounds.js';

const RECHECK_MS = 1_000;

export type CasheClient = Pick<Cashe, 'addSource' | 'invalidateTags' | 'status'>;

export interface DrainSettings {
  readonly maxLagMs: number;
  readonly waitMs: number;
  readonly takeOver: boolean;
  readonly onError: (error: Error) => void;
}

interface Installation {
  readonly id: string;
  readonly tags: Tags;
  readonly source: DataSource;
}

export class Drain {
  /** Replaced when the triggers have been removed and installed again. */
  installation: Installation;
  readonly #cashe: CasheClient;
  readonly #outbox: Outbox;
  readonly #settings: DrainSettings;
  readonly #rounds: Rounds;
  /** The last changes that this process has invalidated. */
  #last: Changes | undefined;
  #takenOverFor: string | undefined;
  #reachesCashe = false;
  #hasLeftovers = false;
  #isReplica: boolean;
  #nextRecheckMs = 0;

  constructor(cashe: CasheClient, outbox: Outbox, identity: Identity, settings: DrainSettings) {
    this.#cashe = cashe;
    this.#outbox = outbox;
    this.#settings = settings;
    this.#isReplica = identity.isReplica;
    this.#rounds = new Rounds((checksSchema) => this.#drain(checksSchema), settings.onError);
    this.installation = this.#register(identity);
  }

  /** Waits a bounded time for all earlier commits to be invalidated, and never rejects. */
  wait(checksSchema: boolean): Promise<void> {
    return this.#rounds.wait(checksSchema, this.#settings.waitMs);
  }

  /** Hits cause drains, but an uncached function must also notice when its table gets triggers. */
  recheckSchema(): void {
    if (performance.now() < this.#nextRecheckMs) return;
    this.#nextRecheckMs = performance.now() + RECHECK_MS;
    void this.#rounds.next(true);
  }

  close(): Promise<void> {
    this.installation.source.remove();
    this.#rounds.close();
    return this.#outbox.close();
  }

  #register({ id, secret, isReplica }: Identity): Installation {
    const source = this.#cashe.addSource({
      // A replica cannot vouch for results that were read from its primary.
      name: isReplica ? `pg-${id}-replica` : `pg-${id}`,
      maxLagMs: this.#settings.maxLagMs,
      waitMs: this.#settings.waitMs,
      catchUp: async () => {
        await this.#rounds.next(true);
        if (this.#isReplica && !isReplica) throw new Error('the database has become a replica');
      },
    });
    return { id, tags: new Tags(id, secret), source };
  }

  async #drain(checksSchema: boolean): Promise<void> {
    // While Cashe is away, this spares the database from reading a growing outbox again and again.
    if (!this.#reachesCashe) await this.#invalidate(['pg:ping']);
    const { clusterId } = this.#cashe.status();
    if (clusterId === undefined) {
      this.#reachesCashe = false;
      throw new Error('the Cashe client is not connected');
    }
    if (this.#settings.takeOver && !this.#isReplica && this.#takenOverFor !== clusterId) {
      await this.#outbox.assign(clusterId);
      this.#takenOverFor = clusterId;
    }
    const changes = await this.#outbox.poll(clusterId, checksSchema, this.#last);
    this.#isReplica = changes === null;
    if (changes === null) return;
    if (changes.id !== this.installation.id) await this.#followReinstallation();
    if (changes.mustFlush || changes.tables.length > 0) {
      await this.#invalidate(tagsOf(changes, this.installation.tags));
      if (this.#cashe.status().clusterId !== clusterId) throw new Error('the cluster was replaced');
      // Nobody waits for this. If it fails, a later drain reads the whole outbox.
      this.#outbox.acknowledge(clusterId, changes).catch(() => {
        this.#hasLeftovers = true;
      });
    }
    this.#last = this.#hasLeftovers ? undefined : changes;
    this.#hasLeftovers = false;
  }

  async #followReinstallation(): Promise<void> {
    const { tags, source } = this.installation;
    await this.#invalidate([tags.everything]);
    this.installation = this.#register(await this.#outbox.identity());
    source.remove();
  }

  async #invalidate(tags: Iterable<string>): Promise<void> {
    this.#reachesCashe = false;
    await this.#cashe.invalidateTags(tags);
    this.#reachesCashe = true;
  }
}

function tagsOf({ mustFlush, tables }: Changes, tags: Tags): Iterable<string> {
  if (mustFlush) return [tags.everything];
  const all = tables.flatMap(({ name, digests }) => {
    if (name === null) return tags.everything;
    if (digests === null || digests.length === 0) return tags.ofTable(name);
    return [...new Set(digests)].map((one) =>
      tags.ofRows(name, one.slice(DIGEST_CHARACTERS), one.slice(0, DIGEST_CHARACTERS)),
    );
  });
  return new Set(all);
}
