// A model server with the real Lua engine.
import { errorTextOf } from '@cashe/codec';
import { ModelServer } from '../../../commands/test/support/model-server.js';
import { LuaEngine } from '../../src/engine.js';

export const newEngine = () => new LuaEngine(() => undefined);

class ScriptServer extends ModelServer {
  constructor(engine) {
    super();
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
export function serversSharingAnEngine() {
  const engine = newEngine();
  return () => new ScriptServer(engine);
}
