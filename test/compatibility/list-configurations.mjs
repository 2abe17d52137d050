// Lists configurations that a release's loader accepts.
//
//   node test/compatibility/list-configurations.mjs RELEASE_DIRECTORY
//
// It finds the accepted values by asking the loader, and prints the result as JSON.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { loaderOf } from './config-loader.mjs';

const home = process.argv[2];
const release = await loaderOf(home);

const accepts = (values) => release.errorsOf(values).length === 0;

const accepted = new Map();
function offer(values) {
  const isAccepted = accepts(values);
  if (isAccepted) accepted.set(JSON.stringify(values), values);
  return isAccepted;
}

const powers = (base, count) => Array.from({ length: count }, (_, n) => base ** n);
const grid = [-1, 0, ...powers(2, 53), ...powers(10, 16), Number.MAX_SAFE_INTEGER];

/** The value nearest to `outside` that passes the test, which `inside` does. */
function edge(inside, outside, passes) {
  if (passes(outside)) return outside;
  const middle = inside + Math.trunc((outside - inside) / 2);
  if (middle === inside) return inside;
  return passes(middle) ? edge(middle, outside, passes) : edge(inside, middle, passes);
}

/** The ends of each range of numbers that pass the test. */
function boundsOf(start, passes) {
  const points = [...grid, start].filter(Number.isInteger).sort((a, b) => a - b);
  return points.flatMap((point, at) => {
    if (!passes(point)) return [];
    const rejected = [points[at - 1], points[at + 1]].filter((one) => !passes(one));
    return rejected.map((one) => (one === undefined ? point : edge(point, one, passes)));
  });
}

/** Each number's own bounds. Rules between options may reject them. */
const numeric = new Map();
for (const key of release.optionKeys) {
  const { schema, fallback } = release.optionSpecs[key];
  const isNumber = (value) => typeof schema.safeParse(value).data === 'number';
  const bounds = boundsOf(fallback, isNumber);
  if (bounds.length > 0) numeric.set(key, bounds);
}

function offerNumbers() {
  for (const [key, bounds] of numeric) {
    const offerAlone = (value) => value !== undefined && offer({ [key]: value });
    for (const bound of boundsOf(release.optionSpecs[key].fallback, offerAlone)) {
      offerAlone(String(bound));
    }
    for (const [other, otherBounds] of numeric) {
      for (const value of other === key ? [] : bounds) {
        // Where the other option decides, find the value of it that is just enough.
        const offerBoth = (otherValue) => offer({ [key]: value, [other]: otherValue });
        const [low, high] = [otherBounds[0], otherBounds.at(-1)];
        const [hasLow, hasHigh] = [offerBoth(low), offerBoth(high)];
        if (hasLow === hasHigh || !accepts({ [other]: hasLow ? high : low })) continue;
        edge(hasLow ? low : high, hasLow ? high : low, offerBoth);
      }
    }
  }
}

const spellings = [
  ...[true, false, 'true', 'false', '', 'a', 'a,b', 'ü b', 'a'.repeat(64), 'a'.repeat(4096)],
  ...['64KiB', '64MiB', '512MiB', '1GiB', '512Mi', '512mb', '512m', '1048576B', 'Ex', 'AKE'],
  ...[':0', ':1', ':65535', 'localhost:7000', '[::1]:7000', '0.0.0.0:7000', 'cache.example:7000'],
  ...['::1', 'cache.example', [], ['cache.example'], ['https://app.example'], ['a=localhost:1']],
];
/** Values of the options that have a syntax of their own. */
const ownSpellings = {
  'tls.identities': [
    ['node/<name>=dns:<name>.cache.example'],
    ['node/<name>=cn:<name>.nodes', 'client/<name>=uri:spiffe://example/sa/<name>'],
    ['node/<name>=uri:spiffe://example/node/<name>', 'admin/ops=cn:ops'],
  ],
};
/** Some values are valid only together with other options. */
const contexts = [
  {},
  { 'listen.insecure': true, 'http.rest': ':8000' },
  { 'listen.insecure': true, 'redis.listen': ':6379' },
  { 'tls.cert': 'node.crt', 'tls.key': 'node.key', 'tls.ca': 'ca.crt' },
];

/** An option's keywords are among the words of its help and of its error message. */
function offerWords() {
  for (const key of release.optionKeys) {
    const { help, example, schema } = release.optionSpecs[key];
    const words = `${help} ${schema.safeParse(null).error?.message}`.match(/[\w-]+/g);
    const own = ownSpellings[key] ?? [];
    for (const value of new Set([...spellings, ...own, ...words, example ?? ''])) {
      if (schema.safeParse(value).success) contexts.some((one) => offer({ ...one, [key]: value }));
    }
  }
}

function acceptedFiles() {
  const folder = join(home, 'configs');
  const files = readdirSync(folder).map((name) => [readFileSync(join(folder, name), 'utf8'), name]);
  return [...files, [release.exampleYaml(), 'example.yaml']].filter(
    (file) => release.errorsInFile(file).length === 0,
  );
}

/** Lowers one size after the other as far as the loader allows. */
function smallestSizes(pattern) {
  const values = {};
  for (const [key, [lowest]] of [...numeric].filter(([key]) => pattern.test(key))) {
    const passes = (value) => accepts({ ...values, [key]: value });
    const start = [release.optionSpecs[key].fallback, ...grid].find(
      (one) => one > 0 && passes(one),
    );
    values[key] = edge(start, lowest, passes);
  }
  return values;
}

offerNumbers();
offerWords();
const tried = new Set([...accepted.values()].flatMap(Object.keys));
console.log(
  JSON.stringify({
    accepted: [...accepted.values()],
    untried: release.optionKeys.filter((key) => !tried.has(key)),
    files: acceptedFiles(),
    // A node checks more than the loader does, so the test also starts nodes with these.
    smallest: [smallestSizes(/^(raft|limits)\..*bytes/), smallestSizes(/^cache\.max_bytes/)],
  }),
);
