/** Connects the Lua engine to the node's log. */
import type { ScriptEngine } from '@cashe/commands';
import type { Logger } from '@cashe/host';
import { LuaEngine } from '../../scripting/engine.js';

export function createScriptEngine(log: Logger): ScriptEngine {
  return new LuaEngine(({ level, text, dropped }) => {
    const fields = { text, dropped };
    if (level === 'warn') log.warn('a script logged', fields);
    else if (level === 'info') log.info('a script logged', fields);
    else log.debug('a script logged', fields);
  });
}
