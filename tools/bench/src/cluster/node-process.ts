/** Controls one real server process: start, kill, pause and restart. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type ProcessExit, runtimeForNode, Subprocess } from '@cashe/server/runtime';
import type { ProcessUsage } from './node-probe.js';
import { ProcessCalls } from './process-calls.js';
import { guardProcess } from './process-guard.js';

interface NodeProcessOptions {
  readonly id: string;
  /** HOST:PORT. */
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly dataDir: string;
  /** Receives the node's stdout and stderr. */
  readonly logFile: string;
  /** Arguments of the `cashe` command. */
  readonly args: readonly string[];
  /** Arguments for Node.js itself. */
  readonly execArgs: readonly string[];
  /** The words before Node.js on the command line. */
  readonly launcher: readonly string[];
  /** Path to the `cashe` command. Defaults to the one in this repository. */
  readonly command: string | undefined;
  /** Chooses the V8 flags and malloc settings. Defaults to this repository's. */
  readonly runtime: typeof runtimeForNode | undefined;
}

interface Run {
  readonly subprocess: Subprocess;
  readonly calls: ProcessCalls;
}

// These paths resolve from both src/ (in tests) and dist/.
export const ownCommand: string =
  process.env['TEST_CASHE_COMMAND'] ??
  fileURLToPath(new URL('../../../../packages/cli/bin/cashe.mjs', import.meta.url));
const probeUrl = new URL('../../dist/cluster/node-probe.js', import.meta.url).href;
/** Generous, because the process may first run a full GC on a busy machine. */
const usageTimeoutMs = 60_000;
const logTailBytes = 4_096;

export class NodeProcess {
  readonly #options: NodeProcessOptions;
  #run: Run | undefined;
  #endPauseGuard: (() => void) | undefined;

  /** Nothing is spawned until `start`. */
  constructor(options: NodeProcessOptions) {
    this.#options = options;
  }

  get id(): string {
    return this.#options.id;
  }

  get clientAddress(): string {
    return this.#options.clientAddress;
  }

  get raftAddress(): string {
    return this.#options.raftAddress;
  }

  get dataDir(): string {
    return this.#options.dataDir;
  }

  get isRunning(): boolean {
    return this.#run !== undefined;
  }

  get isPaused(): boolean {
    return this.#endPauseGuard !== undefined;
  }

  /** Undefined while the node is not running. */
  get pid(): number | undefined {
    return this.#run?.subprocess.child.pid;
  }

  /** Resolves when the current process exits. */
  get exited(): Promise<ProcessExit> {
    return this.#running().subprocess.exited;
  }

  /** Spawns the process. Use `ClusterProcess.waitUntilServing` to wait for readiness. */
  start(): void {
    if (this.#run !== undefined) throw new Error(`${this.id} is already running`);
    const {
      logFile,
      execArgs,
      launcher,
      args,
      command = ownCommand,
      runtime = runtimeForNode,
    } = this.#options;
    const { env, execArgv } = runtime(execArgs);
    const nodeArgs = [...execArgv, '--import', probeUrl, command, ...args];
    const [program, ...words] = [...launcher, process.execPath, ...nodeArgs];
    const subprocess = new Subprocess(program as string, words, {
      env,
      output: { file: logFile },
      hasChannel: true,
    });
    this.#run = { subprocess, calls: new ProcessCalls(subprocess.child, this.id) };
    // Kill the node when this process exits. A paused or stuck node would not notice that its IPC
    // channel has closed.
    const killWithMe = (): void => void subprocess.kill();
    process.once('exit', killWithMe);
    void subprocess.exited.then(() => {
      process.removeListener('exit', killWithMe);
      this.#run = undefined;
      this.#noLongerPaused();
    });
  }

  /**
   * Sends the signal and resolves when the process has exited. Does nothing if it is not running.
   */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<ProcessExit | undefined> {
    return this.#run?.subprocess.kill(signal);
  }

  /** Sends SIGTERM, then SIGKILL if the process has not exited within `withinMs`. */
  async stop(withinMs: number): Promise<void> {
    if (this.isPaused) this.resume();
    await this.#run?.subprocess.stop(withinMs);
  }

  /** Suspends the process with SIGSTOP. Its sockets stay open. */
  pause(): void {
    const { child } = this.#running().subprocess;
    if (!this.isPaused && child.pid !== undefined) this.#endPauseGuard = guardProcess(child.pid);
    child.kill('SIGSTOP');
  }

  resume(): void {
    this.#running().subprocess.child.kill('SIGCONT');
    this.#noLongerPaused();
  }

  /** Kills the process if it is running, then starts it with the same arguments and data. */
  async restart(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.kill(signal);
    this.start();
  }

  /** Queries the probe in the node's process for its resource usage. */
  usage(): Promise<ProcessUsage> {
    return this.request<ProcessUsage>('usage');
  }

  /** Sends a request to a module that was preloaded into the node's process. */
  request<T>(kind: string): Promise<T> {
    return this.#running().calls.request<T>({ kind }, usageTimeoutMs);
  }

  /** Calls a method of the V8 inspector in the node's process. */
  inspect(method: string): Promise<unknown> {
    return this.#running().calls.request({ kind: 'inspect', method }, usageTimeoutMs);
  }

  /** The last few KiB of the node's log. */
  logTail(): string {
    return readFileSync(this.#options.logFile, 'utf8').slice(-logTailBytes);
  }

  #noLongerPaused(): void {
    this.#endPauseGuard?.();
    this.#endPauseGuard = undefined;
  }

  #running(): Run {
    if (this.#run === undefined) throw new Error(`${this.id} is not running`);
    return this.#run;
  }
}
