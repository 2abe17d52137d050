// Asks the configuration loader of a built checkout for its errors.
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

// Most of the time would go into the stack traces of rejections.
Error.stackTraceLimit = 0;

const given = ([key, value]) => [key, { key, value, from: 'file', place: () => ({}) }];

export async function loaderOf(checkout) {
  const file = resolve(checkout, 'packages/server/dist/config/index.js');
  const loader = await import(pathToFileURL(file));
  const known = new Map();
  /** Cached, because each pair of options comes up in both orders, which the loader ignores. */
  function errorsOf(values) {
    const entries = Object.entries(values).sort(([a], [b]) => (a < b ? -1 : 1));
    const text = JSON.stringify(entries);
    if (!known.has(text)) known.set(text, loader.configErrors([new Map(entries.map(given))]));
    return known.get(text);
  }
  function errorsInFile([text, name]) {
    const { source, errors } = loader.examineConfig(text, name);
    return [...errors, ...loader.configErrors([source])];
  }
  return { ...loader, errorsOf, errorsInFile };
}
