/**
 * Request-response calls to a child process over IPC. It sends `{ id, ... }` and receives
 * `{ id, value }`.
 */
import type { ChildProcess } from 'node:child_process';

interface Pending {
  resolve(value: unknown): void;
  reject(error: Error): void;
  readonly timer: NodeJS.Timeout;
}

export class ProcessCalls {
  readonly #child: ChildProcess;
  readonly #name: string;
  readonly #pending: Map<number, Pending> = new Map();
  #lastId = 0;

  constructor(child: ChildProcess, name: string) {
    this.#child = child;
    this.#name = name;
    child.on('message', (response: { id?: number; value?: unknown; error?: string }) => {
      const call = this.#take(response.id ?? 0);
      if (response.error === undefined) call?.resolve(response.value);
      else call?.reject(new Error(`${name}: ${response.error}`));
    });
    child.once('exit', () => this.#failAll('ended'));
    child.once('error', (error) => this.#failAll(error.message));
  }

  request<T>(request: object, timeoutMs: number): Promise<T> {
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise<T>((resolve, reject) => {
      const late = (): void => this.#fail(id, `no response within ${timeoutMs} ms`);
      const timer = setTimeout(late, timeoutMs);
      this.#pending.set(id, { resolve: (value) => resolve(value as T), reject, timer });
      this.#child.send({ ...request, id }, (error) => {
        if (error !== null) this.#fail(id, error.message);
      });
    });
  }

  #take(id: number): Pending | undefined {
    const call = this.#pending.get(id);
    clearTimeout(call?.timer);
    this.#pending.delete(id);
    return call;
  }

  #fail(id: number, reason: string): void {
    this.#take(id)?.reject(new Error(`${this.#name}: ${reason}`));
  }

  #failAll(reason: string): void {
    for (const id of [...this.#pending.keys()]) this.#fail(id, reason);
  }
}
