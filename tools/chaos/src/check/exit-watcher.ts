import type { NodeProcess } from '@cashe/bench';

/** Records nodes that exit although the run did not kill or remove them. */
export class ExitWatcher {
  /** One description per unexpected exit, with the end of the node's log. */
  readonly unexpected: string[] = [];
  readonly #expected: Set<NodeProcess> = new Set();

  /** Watches the node's current process. Call it again after each restart. */
  watch(node: NodeProcess): void {
    this.#expected.delete(node);
    void node.exited.then(({ exitCode, signal }) => {
      if (this.#expected.has(node)) return;
      const summary = `${node.id} exited unexpectedly (${signal ?? exitCode})`;
      this.unexpected.push(`${summary}\n${node.logTail()}`);
    });
  }

  /** Call before killing or removing these nodes. */
  expectExit(...nodes: readonly NodeProcess[]): void {
    for (const node of nodes) this.#expected.add(node);
  }
}
