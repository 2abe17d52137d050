/** The sandboxed Lua interpreter that runs Redis scripts and functions. */
export { LuaEngine } from './engine.js';
export { scriptMemoryIn } from './limits.js';
export type { ScriptLogLine } from './script-log.js';
export type { NodeCommands } from './script-run.js';
