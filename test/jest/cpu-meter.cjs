// Measures the CPU time of a test file. A worker runs one file at a time, so its counters suffice.
const { appendFileSync, readFileSync } = require('node:fs');

/** Linux reports times in hundredths of a second. */
const tickMs = 10;

/** The CPU time of the children that have exited, and of the descendants that they waited for. */
function childrenMs() {
  if (process.platform !== 'linux') return 0;
  const stat = readFileSync('/proc/self/stat', 'utf8');
  // The fields `cutime` and `cstime`. The program's name, in parentheses, may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[13]) + Number(fields[14])) * tickMs;
}

class CpuMeter {
  #ownBefore = process.cpuUsage();
  #childrenMsBefore = childrenMs();

  get ownMs() {
    const { user, system } = process.cpuUsage(this.#ownBefore);
    return (user + system) / 1_000;
  }

  /** Adds a line with the seconds of this process and its children, and the test file's name. */
  appendTo(log, file) {
    const ms = this.ownMs + childrenMs() - this.#childrenMsBefore;
    appendFileSync(log, `${(ms / 1_000).toFixed(2)} ${file}\n`);
  }
}

module.exports = { CpuMeter };
