/** Connects the Lua engine and long commands to the node's log and memory. */
import { getHeapStatistics } from 'node:v8';
import type { ScriptEngine } from '@cashe/commands';
import type { Logger } from '@cashe/host';
import { LuaEngine } from '../../scripting/engine.js';
import { scriptMemoryIn } from '../../scripting/limits.js';
import type { ScriptLogLine } from '../../scripting/script-log.js';

export function createScriptEngine(log: Logger, memoryBytes: number): ScriptEngine {
  const onLog = ({ level, text, dropped }: ScriptLogLine): void => {
    const fields = { text, dropped };
    if (level === 'warn') log.warn('a script logged', fields);
    else if (level === 'info') log.info('a script logged', fields);
    else log.debug('a script logged', fields);
  };
  return new LuaEngine(onLog, scriptMemoryIn(memoryBytes));
}

/** The parts of V8's heap limit and of the node's memory that a long command may fill. */
const HEAP_PART = 0.75;
const MEMORY_PART = 0.9;

/** How much more memory a long command may use before it risks the process. May be negative. */
export function freeMemoryIn(memoryBytes: number): number {
  const heap = getHeapStatistics();
  const heapBytes = heap.heap_size_limit * HEAP_PART - heap.used_heap_size;
  return Math.min(heapBytes, memoryBytes * MEMORY_PART - process.memoryUsage.rss());
}
