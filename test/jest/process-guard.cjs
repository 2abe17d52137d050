// Kills this process's children when it dies for any reason, including SIGKILL. A separate shell
// reads a pipe on which this process reports every child that starts or exits. When the pipe
// closes, the shell kills the remaining children.
const { spawn } = require('node:child_process');
const { subscribe } = require('node:diagnostics_channel');

const script = `
alive=' '
while read -r change pid; do
  case $change in
    started) alive="$alive$pid " ;;
    ended) alive="\${alive%% $pid *} \${alive#* $pid }" ;;
  esac
done
[ "$alive" = ' ' ] || kill -9 $alive`;

const children = new Set();
let guard;

function startGuard() {
  // Detached, so that signals to this process group do not reach the guard.
  guard = spawn('/bin/sh', ['-c', script], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  guard.unref();
  guard.stdin.unref();
}

/** Tracks a child that is about to be spawned. */
function watch(child) {
  const { spawn: start } = child;
  // Register the child as soon as it is spawned. The `spawn` event comes a tick later, and the
  // child would leak if this process were killed in between.
  child.spawn = (options) => {
    const error = start.call(child, options);
    if (child.pid !== undefined) noteStart(child);
    return error;
  };
}

function noteStart(child) {
  children.add(child);
  guard.stdin.write(`started ${child.pid}\n`);
  child.once('exit', () => {
    children.delete(child);
    guard.stdin.write(`ended ${child.pid}\n`);
  });
}

/** Tracks every process that any code starts from now on. */
function guardProcesses() {
  startGuard();
  subscribe('child_process', (message) => watch(message.process));
}

/**
 * Kills the remaining children. Returns the command lines of those that had not been signalled yet.
 */
async function endProcesses() {
  const left = [...children];
  const forgotten = left
    .filter(({ killed }) => !killed)
    .map(({ spawnargs }) => spawnargs.join(' '));
  await Promise.all(
    left.map(
      (child) =>
        new Promise((resolve) => {
          child.once('exit', resolve);
          child.kill('SIGKILL');
        }),
    ),
  );
  return forgotten;
}

module.exports = { endProcesses, guardProcesses };
