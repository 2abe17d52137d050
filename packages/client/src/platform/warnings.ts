/** Process warnings, for likely mistakes that earlier releases accepted. */

/** Returns a function that emits a warning with this code the first time that it is called. */
export function warnerOf(code: string): (message: string) => void {
  let hasWarned = false;
  return (message) => {
    if (!hasWarned) process.emitWarning(message, { code });
    hasWarned = true;
  };
}

/** A program that makes up the names of its options gets no more warnings than this. */
const WARNED_OPTIONS_MAX = 32;

/** Returns a function that warns once of each ignored option. */
export function optionWarner(): (message: string, name: string) => void {
  const warned = new Set<string>();
  return (message, name) => {
    if (warned.has(name) || warned.size === WARNED_OPTIONS_MAX) return;
    warned.add(name);
    process.emitWarning(message, { code: 'CASHE_IGNORED_OPTION' });
  };
}
