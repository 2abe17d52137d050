// Adds the overloads that keep type inference working for programs of 0.3.0 and 0.4.0.
// packages/client/src/compat/inference.ts explains them.
import { membersOf, unionOf } from './type-text.mjs';

/** The methods that had one signature in 0.3.0, and overloads in 0.4.0. This list never changes. */
export const overloadedLater = new Set(
  `bitcount bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy del
  eval eval_ro evalsha evalsha_ro exists expire expireat flushall flushdb getex hdel hmget hmset
  hrandfield hscan hset lcs lmpop lpop lpos lpush lpushx memory mget mset msetnx object pexpire
  pexpireat ping rpop rpush rpushx sadd scan script sdiff sdiffstore set settags sinter
  sintercard sinterstore smismember spop srandmember srem sscan sunion sunionstore touch unlink
  xadd xdel xrange xread xrevrange xsetid xtrim zadd zdiff zdiffstore zinter zintercard
  zinterstore zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore
  zrangestore zrank zrem zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zunion
  zunionstore`.split(/\s+/),
);

const isRest = ([name]) => name.startsWith('...');
const isRequired = (parameter) => !isRest(parameter) && !parameter[0].endsWith('?');
const itemOf = (parameter) =>
  isRest(parameter) ? parameter[1].replace(/^\((.*)\)\[\]$|\[\]$/, '$1') : parameter[1];
const tupleOf = (parameters) => `[${parameters.map((one) => one.join(': ')).join(', ')}]`;

/** The parameters that accept the arguments of either form. The object form ends with options. */
function bothParameters(positional, objectForm) {
  const typesFrom = (at) => positional.filter((one, n) => n >= at || isRest(one)).map(itemOf);
  const leading = objectForm
    .slice(0, -1)
    .map(([name, type], at) => [
      positional[at] && isRequired(positional[at]) ? name : `${name}?`,
      unionOf([type, ...typesFrom(at).slice(0, 1)]),
    ]);
  const [name, options] = objectForm.at(-1);
  const either = `${options} | Positional<${options}>`;
  // Where the options were required, `Parameters` must not add `undefined` to their type.
  if (name === 'options') return [...leading, ['...options', `(${either})[]`]];
  return [...leading, [name, either], ['...rest', 'CommandArgument[]']];
}

/** Keeps what the results of both forms have in common, so that callbacks still get a type. */
function bothResults(raw, natural) {
  const members = membersOf(natural);
  if (membersOf(raw).every((member) => members.includes(member))) return natural;
  const values = membersOf(unionOf([raw, natural])).filter((member) => member !== 'null');
  const orNull = members.includes('null') ? ' | null' : '';
  if (values.every((type) => type.endsWith('[]'))) return `Untyped[]${orNull}`;
  const isListRecord = (type) => /^Record<.*\[\]>$/.test(type);
  return values.every(isListRecord) ? `Record<string, Untyped[]>${orNull}` : 'Untyped';
}

/** Returns the method's overloads, each as its parameters and its result. */
export function withInference(positionalForms, objectForms) {
  const [positional, raw] = positionalForms.at(-1);
  const differs = [...positionalForms, ...objectForms].some(([, result]) => result !== raw);
  const faked = (type) => `${type} | Faked<T>`;
  // A fake may declare more parameters than this form has.
  const formOf = (list, result) => [
    list.some(isRest) ? list : [...list, ['...none', 'Faked<T>[]']],
    differs ? faked(result) : result,
  ];
  const forms = positionalForms.map((form) => formOf(...form));
  if (objectForms.length === 0) return forms;
  const [last, natural] = objectForms.at(-1);
  const shared = last.findIndex(
    ([, type], at) => positional[at]?.[1] !== type || !isRequired(positional[at]),
  );
  for (const [list, result] of objectForms) {
    const widened = list.map(([name, type], at) => [name, at < shared ? type : faked(type)]);
    forms.push(formOf(widened, result));
  }
  const both = tupleOf(bothParameters(positional.slice(shared), last.slice(shared)));
  const own = tupleOf(last.slice(shared)).replace(' | Fields<T>', '');
  const rest = ['...args', `EitherForm<T, ${both.replace('<T>', '<unknown>')}, ${own}>`];
  return [...forms, formOf([...last.slice(0, shared), rest], bothResults(raw, natural))];
}
