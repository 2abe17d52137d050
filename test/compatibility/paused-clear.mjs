// A thread that clears a prefix with a released SDK, and pauses after its first deletions.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';

const { checkout, options, prefix, resumed } = workerData;
const { connect } = createRequire(join(checkout, 'package.json'))('@cashe/client');
const cashe = await connect(options);
const onProgress = (total) => {
  if (total === 0 || Atomics.load(resumed, 0) !== 0) return;
  parentPort.postMessage(total);
  Atomics.wait(resumed, 0, 0);
};
parentPort.postMessage(await cashe.clear({ prefix, onProgress }));
await cashe.close();
