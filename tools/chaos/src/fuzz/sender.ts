/** Sends a range of fuzz inputs concurrently and collects the findings. */
import { GrpcPort } from './grpc-port.js';
import { sendBytes } from './raw-port.js';
import { errorOfBytes, errorOfCall, nameOfEnd } from './response-check.js';
import { type FuzzInput, inputOf, type Target } from './targets.js';

export interface Finding {
  readonly index: number;
  readonly target: string;
  readonly what: string;
  readonly problem: string;
}

interface SenderOptions {
  readonly seed: number;
  readonly targets: readonly Target[];
  /** Number of concurrent inputs. */
  readonly workers: number;
}

const findingsMax = 50;
/** Recent inputs to keep as suspects in case a node crashes. */
const recentMax = 300;

export class Sender {
  /** Number of inputs by outcome. */
  readonly ends: Map<string, number> = new Map();
  readonly findings: Finding[] = [];
  /** The most recent inputs, oldest first, including those in flight. */
  readonly recent: { readonly index: number; readonly target: string }[] = [];
  readonly #options: SenderOptions;
  readonly #ports: ReadonlyMap<Target, GrpcPort>;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.#ports = new Map(
      options.targets.map((target) => [target, new GrpcPort(target.address, target.tls)]),
    );
  }

  /** Sends `count` inputs starting at index `from`. Calls `onThousand` after every 1,000 inputs. */
  async send(from: number, count: number, onThousand: (sent: number) => void): Promise<void> {
    let next = from;
    let sent = 0;
    const lane = async (): Promise<void> => {
      while (next < from + count) {
        const index = next;
        next += 1;
        await this.#sendOne(index);
        sent += 1;
        if (sent % 1_000 === 0) onThousand(sent);
      }
    };
    await Promise.all(Array.from({ length: this.#options.workers }, lane));
  }

  close(): void {
    for (const port of this.#ports.values()) port.close();
  }

  async #sendOne(index: number): Promise<void> {
    const { seed, targets } = this.#options;
    const one = inputOf(seed, index, targets);
    const { target, input } = one;
    this.recent.push({ index, target: target.name });
    if (this.recent.length > recentMax) this.recent.shift();
    if (input.kind === 'bytes') {
      const end = await sendBytes(target.address, one.isBare ? undefined : target.tls, input);
      this.#count(`connection closed by ${end.closedBy}`);
      this.#checkHistory(index, one, errorOfBytes(end));
    } else {
      const end = await (this.#ports.get(target) as GrpcPort).send(input);
      this.#count(nameOfEnd(end));
      this.#checkHistory(index, one, errorOfCall(end));
    }
  }

  #count(name: string): void {
    this.ends.set(name, (this.ends.get(name) ?? 0) + 1);
  }

  #checkHistory(index: number, { target, input }: FuzzInput, error: string | undefined): void {
    if (error === undefined || this.findings.length >= findingsMax) return;
    const what = input.kind === 'call' ? input.path : 'bytes';
    this.findings.push({ index, target: target.name, what, problem: error });
  }
}
