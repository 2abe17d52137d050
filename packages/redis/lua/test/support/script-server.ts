// A model server with the real Lua engine.
import { errorTextOf } from '@cashe/codec';
import { exceedsTime, LimitError, overTime } from '@cashe/commands';
import { ModelServer } from '../../../commands/test/support/model-server.js';
import { LuaEngine } from '../../src/engine.js';

export const newEngine = () => new LuaEngine(() => undefined);

const COMMAND_MS_MAX = 3000;

/**
 * The limit that a node has by default. The short budget alone would fail a small script at random,
 * because a garbage collection while a Lua error unwinds is charged to the script.
 */
export const nodeBudget = {
  workLimit: {
    check(_unit, steps, pendingSteps) {
      if (!exceedsTime(COMMAND_MS_MAX, 0, steps, pendingSteps)) return;
      throw new LimitError(overTime(COMMAND_MS_MAX));
    },
  },
};
/** For scripts that never end, which it stops sooner. */
export const shortBudget = {};

class ScriptServer extends ModelServer {
  constructor(engine, budget) {
    super();
    this.budget = budget;
    this.environment = { scripts: engine };
  }

  /** Runs a script without keys. */
  eval(source, ...args) {
    return this.run('EVAL', source, 0, ...args);
  }

  /** Runs a script and returns the text of its error, or undefined. */
  errorOf(source, ...args) {
    return errorTextOf(this.eval(source, ...args));
  }
}

/** Returns a function that makes empty servers with one shared engine, which is slow to start. */
export function serversSharingAnEngine(budget = nodeBudget) {
  const engine = newEngine();
  return () => new ScriptServer(engine, budget);
}
