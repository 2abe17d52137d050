/** The lines that were run in this tab. They can hold secrets, so they end with the session. */

const ITEM = 'cashe.history';
const LINES_MAX = 200;
/** Longer lines are not kept, so that the history fits into the browser's storage. */
const CHARACTERS_MAX = 8_192;

/** Newest first. */
export function pastLines(): string[] {
  return JSON.parse(sessionStorage.getItem(ITEM) ?? '[]');
}

export function addToHistory(line: string): void {
  const lines = pastLines();
  if (line === lines[0] || line.length > CHARACTERS_MAX) return;
  sessionStorage.setItem(ITEM, JSON.stringify([line, ...lines].slice(0, LINES_MAX)));
}

export function clearHistory(): void {
  sessionStorage.removeItem(ITEM);
}
