// The Jest environment. It kills the processes that a test file leaves behind, even if the file
// times out or its worker is killed.
const { AsyncLocalStorage } = require('node:async_hooks');
const { join, relative } = require('node:path');

// Lets spawned processes share a compile cache (Node 22 and later). It must be set before the tests
// get their copy of the environment.
process.env.NODE_COMPILE_CACHE ??= join(__dirname, '../../.tsbuild/compile-cache');
// Seeds the random tests, so that a commit gives the same results in every run.
process.env.TEST_SEED ??= '1000';
if (!/^\d{1,9}$/.test(process.env.TEST_SEED)) throw new Error('TEST_SEED must have 1 to 9 digits');

require('./late-optimization.cjs');
require('./rare-full-gc.cjs');
const { ModernFakeTimers } = require('@jest/fake-timers');
const { ModuleMocker } = require('jest-mock');
const { CpuMeter } = require('./cpu-meter.cjs');
const { newContext } = require('./global.cjs');
const { endProcesses, guardProcesses } = require('./process-guard.cjs');
const { trackStorages } = require('./storage-tracker.cjs');
const { suiteOf, timeoutMsOf } = require('./suites.cjs');
const { trackTimers } = require('./timer-tracker.cjs');

/** A quick test file that uses more CPU time than this gets a warning. */
const quickCpuMsMax = 5_000;

const disableStorages = trackStorages(AsyncLocalStorage);
guardProcesses();
/**
 * Ends this worker when Jest is gone, because a running test would keep it alive. The listener
 * itself keeps the worker alive too, so it is registered only while a file runs.
 */
const exitAtOnce = () => process.kill(process.pid, 'SIGKILL');

module.exports = class {
  #file;
  #cpu = new CpuMeter();
  #context;
  #cancelTimers;
  global;
  moduleMocker;
  fakeTimersModern;

  constructor({ projectConfig }, { testPath }) {
    const { context, global } = newContext();
    this.#file = relative(projectConfig.rootDir, testPath);
    this.#context = context;
    this.#cancelTimers = trackTimers(global);
    this.global = global;
    this.moduleMocker = new ModuleMocker(global);
    this.fakeTimersModern = new ModernFakeTimers({ config: projectConfig, global });
  }

  getVmContext() {
    return this.#context;
  }

  exportConditions() {
    return ['node', 'node-addons'];
  }

  async setup() {
    process.once('disconnect', exitAtOnce);
  }

  async handleTestEvent(event, state) {
    const step = { hook_start: event.hook, test_fn_start: event.test }[event.name];
    // This also replaces a timeout that the test file has set.
    if (step) step.timeout = timeoutMsOf(this.#file);
    if (event.name !== 'run_finish') return;
    for (const command of await endProcesses()) {
      state.unhandledErrors.push(new Error(`the tests of this file left a process: ${command}`));
    }
  }

  async teardown() {
    await endProcesses();
    this.fakeTimersModern.dispose();
    this.#cancelTimers();
    this.#context = null;
    disableStorages();
    process.off('disconnect', exitAtOnce);
    if (process.env.TEST_CPU_LOG) this.#cpu.appendTo(process.env.TEST_CPU_LOG, this.#file);
    const cpuMs = this.#cpu.ownMs;
    if (cpuMs <= quickCpuMsMax || suiteOf(this.#file) !== 'quick') return;
    const seconds = (cpuMs / 1_000).toFixed(1);
    process.stderr.write(
      `${this.#file}: ${seconds} s of CPU time; update its time in cpu-times.txt\n`,
    );
  }
};
