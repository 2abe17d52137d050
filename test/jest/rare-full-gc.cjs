// V8 starts a full GC after every 64 MB of new buffers, however large the heap is. Tests create
// stores and disks by the thousand, so this makes buffers count towards the heap's own threshold.
const { setFlagsFromString } = require('node:v8');

if (process.versions.node.startsWith('24.')) {
  setFlagsFromString('--external-memory-accounted-in-global-limit');
}
