/** One node as a real server process: start, kill, pause, restart. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { runtimeForNode } from '@cashe/server/runtime';
import type { ProcessUsage } from './node-probe.js';
import { ProcessCalls } from './process-calls.js';
import { guardProcess } from './process-guard.js';

interface NodeProcessOptions {
  readonly id: string;
  /** HOST:PORT. */
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly dataDir: string;
  /** What the node writes to standard output and error goes here. */
  readonly logFile: string;
  /** Arguments of the `cashe` command. */
  readonly args: readonly string[];
  /** Arguments of `node` itself. */
  readonly execArgs: readonly string[];
  /** File of the `cashe` command; default: that of this tree. */
  readonly command: string | undefined;
}

export interface NodeExit {
  readonly exitCode: number | null;
  readonly signal: NodeJS.Signals | null;
}

interface Run {
  readonly child: ChildProcess;
  readonly calls: ProcessCalls;
  readonly exited: Promise<NodeExit>;
}

// Found from src/ (tests) as from dist/.
const ownCommand = fileURLToPath(new URL('../../../packages/cli/bin/cashe.mjs', import.meta.url));
const probeUrl = new URL('../dist/node-probe.js', import.meta.url).href;
/** The process may first collect its garbage, on a machine that has little time for it. */
const usageTimeoutMs = 60_000;
const logTailBytes = 4_096;

export class NodeProcess {
  readonly #options: NodeProcessOptions;
  #run: Run | undefined;
  #endPauseGuard: (() => void) | undefined;

  /** Made by `ClusterProcess`; `start` spawns the process. */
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

  /** Of the process that runs. */
  get pid(): number | undefined {
    return this.#run?.child.pid;
  }

  /** Settles when the process that runs has ended. */
  get exited(): Promise<NodeExit> {
    return this.#running().exited;
  }

  /** Spawns the process; whether it serves is a question to `ClusterProcess`. */
  start(): void {
    if (this.#run !== undefined) throw new Error(`${this.id} runs already`);
    const { logFile, execArgs, args, command = ownCommand } = this.#options;
    const log = openSync(logFile, 'a');
    const { env, execArgv } = runtimeForNode(execArgs);
    // The IPC channel ends the node when this process is gone, however it went.
    const child = spawn(process.execPath, [...execArgv, '--import', probeUrl, command, ...args], {
      env,
      stdio: ['ignore', log, log, 'ipc'],
    });
    closeSync(log);
    this.#run = { child, calls: new ProcessCalls(child, this.id), exited: this.#watch(child) };
  }

  /** Sends the signal; resolves when the process has ended. No effect when it does not run. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<NodeExit | undefined> {
    const run = this.#run;
    if (run === undefined) return undefined;
    run.child.kill(signal);
    return run.exited;
  }

  /** Asks for a graceful stop and kills after the bound. */
  async stop(withinMs: number): Promise<void> {
    if (this.#run === undefined) return;
    if (this.isPaused) this.resume();
    const timer = setTimeout(() => this.#run?.child.kill('SIGKILL'), withinMs);
    await this.kill('SIGTERM');
    clearTimeout(timer);
  }

  /** Stops the process where it is; its sockets stay open. */
  pause(): void {
    const { child } = this.#running();
    if (!this.isPaused && child.pid !== undefined) this.#endPauseGuard = guardProcess(child.pid);
    child.kill('SIGSTOP');
  }

  resume(): void {
    this.#running().child.kill('SIGCONT');
    this.#noLongerPaused();
  }

  /** Kills what still runs and starts again with the same arguments and data. */
  async restart(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.kill(signal);
    this.start();
  }

  /** CPU since the start and the worst loop delay since the last call. */
  usage(): Promise<ProcessUsage> {
    return this.#running().calls.ask<ProcessUsage>({ kind: 'usage' }, usageTimeoutMs);
  }

  /** The end of what the node wrote. */
  logTail(): string {
    return readFileSync(this.#options.logFile, 'utf8').slice(-logTailBytes);
  }

  #noLongerPaused(): void {
    this.#endPauseGuard?.();
    this.#endPauseGuard = undefined;
  }

  #running(): Run {
    if (this.#run === undefined) throw new Error(`${this.id} does not run`);
    return this.#run;
  }

  #watch(child: ChildProcess): Promise<NodeExit> {
    // It may be paused, or busy for long.
    const killWithMe = (): void => {
      child.kill('SIGKILL');
    };
    process.once('exit', killWithMe);
    return new Promise((resolve) => {
      const finish = (exitCode: number | null, signal: NodeJS.Signals | null): void => {
        process.removeListener('exit', killWithMe);
        this.#run = undefined;
        this.#noLongerPaused();
        resolve({ exitCode, signal });
      };
      child.once('exit', finish);
      child.once('error', () => finish(null, null));
    });
  }
}
