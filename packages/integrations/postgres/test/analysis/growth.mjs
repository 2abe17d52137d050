// Run by growth.test.ts in a small heap. Prints what each query on standard input depends on.
import { json } from 'node:stream/consumers';
import pg from 'pg';
import { Analyzer } from '../../dist/analysis/analyzer.js';
import { Classifier } from '../../dist/analysis/statements.js';

const client = new pg.Client(process.argv[2]);
await client.connect();
const classifier = new Classifier();
const analyzer = new Analyzer({ ofDependency: ({ column }) => [column ? 'rows' : 'table'] });
const outcomes = {};
for (const [name, text, values = []] of await json(process.stdin)) {
  classifier.kindsOf(text);
  const found = await analyzer.dependencies(text, values, (...args) => client.query(...args));
  outcomes[name] = found.reason ?? found.tags.sort().join();
}
await client.end();
console.log(JSON.stringify(outcomes));
