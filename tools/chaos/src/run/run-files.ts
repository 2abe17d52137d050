/** Reads and writes a run's output files, including the history for later rechecking. */
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { HistoryOp } from '@cashe/simulator';

const historyFile = 'history.jsonl';

export function makeRunDir(parent: string, seed: number): string {
  const time = new Date().toISOString().replace(/[:.]/g, '-');
  const dir = join(parent, `${time}-seed-${seed}`);
  mkdirSync(dir, { recursive: true });
  return dir;
}

export function writeJson(dir: string, name: string, value: unknown): void {
  writeFileSync(join(dir, name), `${JSON.stringify(value, undefined, 2)}\n`);
}

export function writeText(dir: string, name: string, text: string): void {
  writeFileSync(join(dir, name), `${text}\n`);
}

/** Writes one op per line, in call order. */
export async function writeHistory(dir: string, ops: readonly HistoryOp[]): Promise<void> {
  const lines = function* (): Generator<string> {
    for (const op of ops) yield `${JSON.stringify(op)}\n`;
  };
  await pipeline(Readable.from(lines()), createWriteStream(join(dir, historyFile)));
}

export async function readHistory(dir: string): Promise<HistoryOp[]> {
  const ops: HistoryOp[] = [];
  const input = createReadStream(join(dir, historyFile));
  for await (const line of createInterface({ input })) ops.push(JSON.parse(line) as HistoryOp);
  return ops;
}

/** Deletes the nodes' data directories. After a clean run, logs and history are enough. */
export function removeNodeData(dir: string): void {
  if (!existsSync(dir)) return;
  const names = readdirSync(dir).filter((name) => /^n[0-9]+$/.test(name));
  for (const name of names) rmSync(join(dir, name), { recursive: true });
}
