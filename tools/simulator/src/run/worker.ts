/** The worker thread of ThreadRunner: receives a plan and posts back its report. */
import { parentPort } from 'node:worker_threads';
import type { RunPlan } from './run-plan.js';
import { runAndReport } from './run-report.js';

parentPort?.on('message', async (plan: RunPlan) => {
  parentPort?.postMessage(await runAndReport(plan));
});
