/** Spawns CPU-burning processes to simulate a busy machine. */
import { type ChildProcess, spawn } from 'node:child_process';

export class BusyLoops {
  readonly #loops: readonly ChildProcess[];

  constructor(count: number) {
    this.#loops = Array.from({ length: count }, () =>
      spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' }),
    );
    process.once('exit', this.#kill);
  }

  stop(): void {
    process.removeListener('exit', this.#kill);
    this.#kill();
  }

  readonly #kill = (): void => {
    for (const loop of this.#loops) loop.kill('SIGKILL');
  };
}
