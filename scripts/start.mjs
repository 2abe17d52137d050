// `npm start`: builds the server without a type check, and runs a local cluster.
import { spawnSync } from 'node:child_process';

const CHECK_MS = 100;
const parent = process.ppid;

/** npm signals only the script's shell, and some shells exit without passing the signal on. */
function stopWithParent() {
  const timer = setInterval(() => {
    if (process.ppid !== parent) process.kill(process.pid, 'SIGTERM');
  }, CHECK_MS).unref();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.once(signal, () => {
      // A second signal would make the launcher kill the nodes.
      clearInterval(timer);
      const isLaunched = process.listenerCount(signal) > 0;
      if (!isLaunched) process.kill(process.pid, signal);
    });
  }
}

const build = ['node_modules/typescript/bin/tsc', '-b', '--noCheck', 'packages/server'];
const { status } = spawnSync(process.execPath, build, { stdio: 'inherit' });
if (status !== 0) {
  console.error('cashe: the build failed. In a new checkout, run npm ci first.');
  process.exit(1);
}
stopWithParent();
await import('../packages/cli/bin/local-cluster.mjs');
