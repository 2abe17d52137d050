/** `cashe import --verify` without `--follow`: compares every key after the copy. */
import type { Copier, ImportSource, ServerCheck } from '../copier.js';
import { LiveSource, type SourceOptions } from '../source/live-source.js';
import { Verifier } from './verifier.js';

export class VerifiedImport implements ImportSource {
  readonly #scan: ImportSource;
  readonly #source: LiveSource;

  constructor(scan: ImportSource, options: SourceOptions) {
    this.#scan = scan;
    this.#source = new LiveSource(options);
  }

  async inspect(check: ServerCheck): Promise<void> {
    await this.#scan.inspect?.(check);
  }

  async copyTo(copier: Copier): Promise<void> {
    copier.report.holdKeys();
    await this.#scan.copyTo(copier);
    await this.#source.locate();
    const verifier = new Verifier(this.#source, copier);
    await verifier.compare('all');
    verifier.report();
  }

  close(): void {
    this.#scan.close();
    this.#source.connections.close();
  }
}
