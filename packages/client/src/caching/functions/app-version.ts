/**
 * A result belongs to the code that computed it. No function's text shows an edit of the code that
 * it calls, so the application specifies its version.
 */
import { quoted } from '@cashe/codec/api';
import { invalid } from '@cashe/engine/api';

/** The key of a client's `appVersion`. A global symbol, so that every copy of the SDK finds it. */
export const APP_VERSION: unique symbol = Symbol.for('cashe.appVersion');

/** Texts that stay the same in every release, although they were meant to name one. */
const PLACEHOLDERS: readonly RegExp[] = [
  // A variable, a command or a template that nothing has expanded, but no percent-encoding.
  /[$`]|\{\{|#\{|%\w+%(?![\dA-Fa-f]{2})|^<.*>$|^\{\w+\}$|^__\w+__$|\bgit (rev-parse|describe)\b/,
  /(?<!\w)@[a-z][\w.]*@(?!\w)/i,
  // The name of a variable in place of its value.
  /^([a-z]+_)*(commit|sha|version|revision)(_[a-z]+)*$/i,
  // A missing value that was turned into text. Next to a commit, the word may be a branch's name.
  /\[object \w+]|^(?!.*[\da-f]{7}).*\bv?(undefined|null)$|^\D*\bv?undefined\b\D*$/i,
  /^(?!.*[\da-f]{7}).*\bv?NaN$/,
  // A default that stands for a missing value.
  /^(|unknown|unset|none|head|todo|changeme|placeholder|v?0\.0\.0-development)$|(^|[:@])latest$/i,
];

/** These stay the same in every release too, but a developer may use one on purpose. */
const STAGES =
  /(^|[:/])(dev(elop(ment)?)?|local|main|master|trunk|staging|prod(uction)?|v?0\.0\.0(-dev)?)$/i;

/** An application's version comes from a build, where a text with spaces is an error message. */
function isPlaceholderOfBuild(version: string): boolean {
  return /\s/.test(version) || (process.env['NODE_ENV'] === 'production' && STAGES.test(version));
}

const ADVICE =
  "set CASHE_APP_VERSION to the build's commit, or pass it to connect as appVersion. In a " +
  'Dockerfile, write ARG CASHE_APP_VERSION and ENV CASHE_APP_VERSION=$CASHE_APP_VERSION, and ' +
  'build with --build-arg CASHE_APP_VERSION=$(git rev-parse HEAD)';

/**
 * Returns the version that the results of `subject` belong to: its `own`, or else that of the
 * client's application. Throws if both are missing or empty, or if that version is a placeholder.
 */
export function versionOf(
  client: object,
  own: string | number | undefined,
  subject: string,
): string {
  const isOwn = own !== undefined && own !== '';
  const version = `${isOwn ? own : (Reflect.get(client, APP_VERSION) ?? '')}`;
  if (version === '') {
    throw invalid(
      `${subject} needs the application's version, so that new code never gets the results of ` +
        `old code: ${ADVICE}`,
    );
  }
  const bare = version.replace(/^["'\s]+|["'\s]+$/g, '');
  if (
    PLACEHOLDERS.some((pattern) => pattern.test(bare)) ||
    (!isOwn && isPlaceholderOfBuild(bare))
  ) {
    throw invalid(
      `${subject} has the version ${quoted(version)}, which is a placeholder, so new code would ` +
        `get the results of old code: ${isOwn ? 'give it a version that you change' : ADVICE}`,
    );
  }
  return `${isOwn ? 'own' : 'application'} ${version}`;
}
