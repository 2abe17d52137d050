// A random write rarely hits the one row that an analysis has missed. So this check deletes all
// the rows on which a generated query is said not to depend, and expects the same result.
import { SeededRandom } from '@cashe/simulator';
import { Client } from 'pg';
import { Analyzer } from '../../src/analysis/analyzer.js';
import { type Dependency, Tags } from '../../src/tags.js';
import { install, lockedTables, rowsOf } from './database.js';
import { generateQuery, generateView, views } from './queries.js';
import { literal, Schema } from './schema.js';

const queryCount = 600;

class PlainTags extends Tags {
  override ofDependency(dependency: Dependency): string[] {
    return [JSON.stringify(dependency)];
  }
}

export async function prune(url: string, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const schema = new Schema(random);
  const setUp = [
    ...schema.create(),
    ...views.map((name) => generateView(random, schema.targets, name)),
    'ALTER TABLE t1 DROP CONSTRAINT t1_a_fkey',
  ];
  const analyzer = new Analyzer(new PlainTags('', ''));
  const client = new Client(url);
  await client.connect();
  try {
    await install(client, setUp);
    const tracked = await client.query('SELECT name, columns FROM cashe.tracked');
    const tagged = new Map(tracked.rows.map(({ name, columns }) => [name, columns]));
    const covers = (one: Dependency): string => {
      if (one.column === undefined) return 'true';
      if (!tagged.get(one.table)[one.column]) return 'false';
      return `${one.column}::text = ANY (ARRAY[${one.values.map(literal)}]::text[])`;
    };
    let narrowed = 0;
    for (let n = 0; n < queryCount; n++) {
      const query = generateQuery(random, schema.targets);
      const found = await analyzer.dependencies(query.text, query.values, (text, values) =>
        client.query(text, values),
      );
      const failure = (problem: string) =>
        new Error(
          `seed ${seed}: ${problem}\n${JSON.stringify([query, found])}\n${setUp.join(';')}`,
        );
      if ('reason' in found) {
        if (found.reason.includes('hidden')) continue;
        throw failure('not cached');
      }
      const dependencies = found.tags.map((tag): Dependency => JSON.parse(tag));
      await client.query('BEGIN');
      const before = await rowsOf(client, query);
      const deletes = (await lockedTables(client)).flatMap(({ name, root }) => {
        const kept = dependencies.filter(({ table }) => table === `public.${root}`).map(covers);
        if (kept.length === 0) throw failure(`no dependency on ${name}`);
        if (kept.includes('true')) return [];
        return `DELETE FROM ONLY ${name} WHERE (${kept.join(' OR ')}) IS NOT TRUE`;
      });
      if (deletes.length > 0) {
        narrowed++;
        await client.query(deletes.join(';'));
        const after = await rowsOf(client, query);
        if (after !== before) throw failure(`other rows turn ${after} into ${before}`);
      }
      await client.query('ROLLBACK');
    }
    expect(narrowed / queryCount).toBeGreaterThan(0.25);
  } finally {
    await client.query('ROLLBACK').finally(() => client.end());
  }
}
