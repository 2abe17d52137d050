/** Runs the application in a process of its own, so that its load cannot delay the proxies. */
import { fileURLToPath } from 'node:url';
import { ProcessCalls, Subprocess } from '@cashe/bench';
import type { ApplicationCalls, ApplicationOptions } from './application/messages.js';

const workerFile = fileURLToPath(
  new URL('../../dist/soak/application/application-worker.js', import.meta.url),
);
const callMsMax = 400_000;

export class ApplicationProcess {
  readonly #calls: ProcessCalls;

  private constructor({ child }: Subprocess) {
    this.#calls = new ProcessCalls(child, 'the application');
  }

  static async run<T>(
    options: ApplicationOptions,
    work: (application: ApplicationProcess) => Promise<T>,
  ): Promise<T> {
    const subprocess = Subprocess.node([workerFile, JSON.stringify(options)]);
    try {
      const application = new ApplicationProcess(subprocess);
      await application.call('startWorkers');
      return await work(application);
    } finally {
      await subprocess.kill();
    }
  }

  call<Name extends keyof ApplicationCalls>(
    name: Name,
    ...args: Parameters<ApplicationCalls[Name]>
  ): Promise<Awaited<ReturnType<ApplicationCalls[Name]>>> {
    return this.#calls.request({ name, args }, callMsMax);
  }
}
