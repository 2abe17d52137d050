// A timer that a test file leaves behind, such as a gRPC channel's reconnect backoff, would keep
// running during later files and keep all modules of its file in memory.

/** Records the timers made through `global`. Returns a function that cancels all of them. */
function trackTimers(global) {
  const timers = [];
  for (const name of ['setTimeout', 'setInterval']) {
    global[name] = new Proxy(global[name], {
      apply(start, _this, args) {
        const timer = start(...args);
        timers.push(new WeakRef(timer));
        return timer;
      },
    });
  }
  return () => {
    for (const timer of timers.splice(0)) clearTimeout(timer.deref());
  };
}

module.exports = { trackTimers };
