// The commands that have a call in data.proto.
// See docs/contributing/extending.md#adding-a-typed-call.
//
// A call has these properties:
//   doc      its comment, after its name. Default: the command's summary.
//   request  its fields, which are numbered in this order. Add new ones at the end.
//   run      the command. `[a | b]` takes the first choice whose leading field is set, and `<a | b>`
//            requires one. A bool adds no argument. `#keys` is a count, `(min` an exclusive bound,
//            and `?field` only tests the field.
//   result   the field that holds the reply, unless the command table names the reply's parts. A
//            type before the name replaces the one that the table implies.
//   variant  the entry of the command's `replyWith` that applies.
//   paging   'cursor', 'offset' or 'id'. See the server's pages.ts.

/**
 * Options: `isRequired`, `requiredUnless` (a later field is set), `fallback` (for a field that is
 * not set), `excludes` (another field), `rules` (the markers of a field in proto-markers.mjs).
 */
const field = (declaration, comment = '', options = {}) => ({ declaration, comment, ...options });
const required = (declaration, comment) => field(declaration, comment, { isRequired: true });
/** Required, but it may be empty or 0, which a node cannot tell from an absent field. */
const stated = (declaration, comment) => field(declaration, comment, { rules: ['required'] });
const withRule = (rule) => (declared) => ({
  ...declared,
  rules: [...(declared.rules ?? []), rule],
});
const [routing, alternative] = ['routing', 'alternative'].map(withRule);
const [nonzero, allowsZero] = ['nonzero', 'allows_zero'].map(withRule);

const key = routing(required('string key'));
const keys = routing(required('repeated string keys', 'The first key that exists is used.'));
const pattern = nonzero(
  field('bytes pattern', 'A glob pattern, such as `user:*`, that names must match.'),
);
const count = nonzero(field('uint32 count', 'The most to return.', { fallback: '1' }));
const offset = allowsZero(field('uint64 offset', 'How many to skip before the first page.'));
const wait = (type) =>
  field(
    `${type} wait_ms`,
    'How long to wait if there is nothing to return; 0 does not wait. The wait also ends shortly ' +
      "before the call's deadline, after about a minute, and when the node stops.",
    { rules: ['wait'] },
  );
const scan = (command, what) => ({
  doc:
    `returns the ${what} in pages, in no particular order. The page size is only a hint. ` +
    'Whatever exists throughout the scan is returned once.',
  request: [key, pattern],
  run: `${command} key [page_token | 0] [MATCH pattern] COUNT page_size`,
  paging: 'cursor',
});
const length = (command) => ({ request: [key], run: `${command} key`, result: 'length' });

const name = stated('bytes name', "The field's name.");
const names = required('repeated bytes names', "The fields' names.");
const fields = required('repeated Field fields');

const Hashes = {
  Get: { request: [key, name], run: 'HGET key name', result: 'value' },
  GetMany: { request: [key, names], run: 'HMGET key names', result: 'OptionalValue values' },
  Set: {
    doc: 'sets fields of a hash. If a condition fails for any field, none is set.',
    request: [
      key,
      fields,
      nonzero(field('uint64 ttl_ms', 'The TTL of these fields. By default, they do not expire.')),
      field('bool keep_ttl', 'Existing fields keep their TTLs.', { excludes: 'ttl_ms' }),
      field('bool if_absent', 'Only if none of the fields exists.'),
      field('bool if_present', 'Only if all of the fields exist.', { excludes: 'if_absent' }),
    ],
    run:
      'HSETEX key [if_absent FNX | if_present FXX] [PX ttl_ms | keep_ttl KEEPTTL] ' +
      'FIELDS #fields fields',
    result: 'bool applied',
  },
  Delete: { request: [key, names], run: 'HDEL key names', result: 'deleted' },
  Increment: {
    request: [key, name, allowsZero(stated('long delta'))],
    run: 'HINCRBY key name delta',
    result: 'value',
  },
  Length: length('HLEN'),
  Scan: scan('HSCAN', 'fields of a hash'),
  Expire: {
    request: [key, names, nonzero(required('uint64 ttl_ms'))],
    run: 'HPEXPIRE key ttl_ms FIELDS #names names',
    result: 'FieldChange results',
  },
  Persist: {
    request: [key, names],
    run: 'HPERSIST key FIELDS #names names',
    result: 'FieldChange results',
  },
  Ttl: { request: [key, names], run: 'HPTTL key FIELDS #names names', result: 'FieldTtl results' },
};

const FROM_END = '0 is the first, and -1 the last.';
const element = stated('bytes element');
const index = allowsZero(field('int64 index', FROM_END));
const start = allowsZero(field('int64 start', FROM_END));
const stop = allowsZero(required('optional int64 stop', 'Inclusive, and counted like `start`.'));

const Lists = {
  Push: {
    doc: 'appends elements to a list, and returns its length.',
    request: [
      key,
      required('repeated bytes elements'),
      field('bool front', 'Prepend them one by one instead, so that the last ends up first.'),
    ],
    run: '[front LPUSH | RPUSH] key elements',
    result: 'length',
  },
  Pop: {
    doc: 'removes and returns the first elements of a list, and can wait for some.',
    request: [keys, count, field('bool back', 'Take the last elements instead.'), wait('seconds')],
    run: '[BLMPOP wait_ms | LMPOP] #keys keys [back RIGHT | LEFT] COUNT count',
  },
  Move: {
    doc: 'moves the first element of one list to the end of another, and can wait for one.',
    request: [
      routing(required('string source')),
      required('string destination'),
      field('bool from_back', 'Take the last element instead.'),
      field('bool to_front', 'Prepend the element instead.'),
      wait('seconds'),
    ],
    run:
      '[?wait_ms BLMOVE | LMOVE] source destination [from_back RIGHT | LEFT] ' +
      '[to_front LEFT | RIGHT] [wait_ms]',
    result: 'element',
  },
  Get: { request: [key, index], run: 'LINDEX key index', result: 'element' },
  Set: {
    request: [key, allowsZero(stated('int64 index', FROM_END)), element],
    run: 'LSET key index element',
  },
  Range: {
    doc: 'returns the elements of a list in pages, from the front.',
    request: [key, offset],
    run: 'LRANGE key page_start page_stop',
    result: 'elements',
    paging: 'offset',
  },
  Remove: {
    request: [
      key,
      element,
      nonzero(field('int64 count', 'The most to remove, from the back if negative. Default: all.')),
    ],
    run: 'LREM key count element',
    result: 'removed',
  },
  Trim: { request: [key, start, stop], run: 'LTRIM key start stop' },
  Length: length('LLEN'),
};

const member = stated('bytes member');
const members = required('repeated bytes members');

const Sets = {
  Add: { request: [key, members], run: 'SADD key members', result: 'added' },
  Remove: { request: [key, members], run: 'SREM key members', result: 'removed' },
  Contains: {
    doc: 'returns for each of the members whether a set has it.',
    request: [key, members],
    run: 'SMISMEMBER key members',
    result: 'bool found',
  },
  Pop: { request: [key, count], run: 'SPOP key count', variant: 'count', result: 'members' },
  Sample: {
    request: [key, count],
    run: 'SRANDMEMBER key count',
    variant: 'count',
    result: 'members',
  },
  Length: length('SCARD'),
  Scan: scan('SSCAN', 'members of a set'),
};

const reverse = field('bool reverse', 'Start at the highest score instead of the lowest.');
const scores = [
  allowsZero(field('optional double min', 'The lowest score.', { fallback: '-inf' })),
  allowsZero(field('optional double max', 'The highest score.', { fallback: '+inf' })),
  field('bool min_exclusive', 'Leave out members whose score equals `min`.'),
  field('bool max_exclusive', 'Leave out members whose score equals `max`.'),
];
const [MIN, MAX] = ['[min_exclusive (min | min]', '[max_exclusive (max | max]'];

const SortedSets = {
  Add: {
    doc: 'adds members to a sorted set or changes their scores, and counts both.',
    request: [
      key,
      required('repeated ScoredMember members'),
      field('bool if_absent', 'Only add members. Cannot be combined with another condition.'),
      field('bool if_present', 'Only change existing members.', { excludes: 'if_absent' }),
      field('bool if_greater', 'Never lower a score.', { excludes: 'if_absent' }),
      field('bool if_less', 'Never raise a score.', { excludes: 'if_greater' }),
    ],
    run: 'ZADD key [if_absent NX | if_present XX] [if_greater GT | if_less LT] CH members',
    result: 'changed',
  },
  Increment: {
    request: [key, member, allowsZero(stated('double delta'))],
    run: 'ZINCRBY key delta member',
    result: 'score',
  },
  Remove: { request: [key, members], run: 'ZREM key members', result: 'removed' },
  Scores: { request: [key, members], run: 'ZMSCORE key members', result: 'OptionalScore scores' },
  Rank: {
    doc: "returns a member's score and its position, counted from 0.",
    request: [key, member, reverse],
    run: '[reverse ZREVRANK | ZRANK] key member WITHSCORE',
    variant: 'withScore',
  },
  Range: {
    doc: 'returns the members between two scores in pages, ordered by score.',
    request: [key, ...scores, reverse, offset],
    run:
      `ZRANGE key [reverse ${MAX} ${MIN} REV | ${MIN} ${MAX}] BYSCORE ` +
      'LIMIT page_start page_limit WITHSCORES',
    variant: 'withScores',
    result: 'members',
    paging: 'offset',
  },
  Count: {
    doc: 'counts the members of a sorted set, or only those between two scores.',
    request: [key, ...scores],
    run: `ZCOUNT key ${MIN} ${MAX}`,
    result: 'count',
  },
  Pop: {
    doc: 'removes and returns the members with the lowest scores, and can wait for some.',
    request: [keys, count, reverse, wait('seconds')],
    run: '[BZMPOP wait_ms | ZMPOP] #keys keys [reverse MAX | MIN] COUNT count',
  },
  RemoveByScore: {
    request: [
      key,
      alternative({ ...scores[0], requiredUnless: 'max' }),
      alternative(scores[1]),
      ...scores.slice(2),
    ],
    run: `ZREMRANGEBYSCORE key ${MIN} ${MAX}`,
    result: 'removed',
  },
  RemoveByRank: {
    request: [key, start, stop],
    run: 'ZREMRANGEBYRANK key start stop',
    result: 'removed',
  },
};

const group = required('string group');
const consumer = required('string consumer');
const ids = required('repeated id ids');
const minIdle = allowsZero(
  field('uint64 min_idle_ms', 'Only entries delivered at least this long ago.'),
);
const trimming = [
  allowsZero(field('optional uint64 max_length', 'Keep only this many of the newest entries.')),
  nonzero(field('id min_id', 'Remove the entries before this ID.', { excludes: 'max_length' })),
];
const TRIMMING = 'MAXLEN max_length | MINID min_id';
const after = (comment, fallback) => field('id after_id', comment, { fallback });

const Streams = {
  Add: {
    request: [
      key,
      fields,
      nonzero(field('id id', 'Must exceed all earlier IDs. `*` generates one.', { fallback: '*' })),
      ...trimming,
    ],
    run: `XADD key [${TRIMMING}] id fields`,
    result: 'string id',
  },
  Range: {
    doc: 'returns the entries between two IDs in pages.',
    request: [
      key,
      field('id min_id', 'Inclusive. `-` is the lowest ID.', { fallback: '-' }),
      nonzero(field('id max_id', 'Inclusive. `+` is the highest ID.', { fallback: '+' })),
      field('bool reverse', 'Start at the newest entry.'),
    ],
    run:
      '[reverse XREVRANGE key [(page_token | max_id] min_id | ' +
      'XRANGE key [(page_token | min_id] max_id] COUNT page_limit',
    result: 'entries',
    paging: 'id',
  },
  Read: {
    doc: 'returns the entries after an ID, and can wait for some.',
    request: [
      key,
      after(
        'The last ID that the caller has seen. `$` returns only entries added during this call, ' +
          'so start a loop with the newest ID, from a reverse Range.',
        '0',
      ),
      wait('uint32'),
    ],
    run: 'XREAD COUNT page_limit [BLOCK wait_ms] STREAMS key [page_token | after_id]',
    result: 'entries',
    paging: 'id',
  },
  Delete: { request: [key, ids], run: 'XDEL key ids', result: 'deleted' },
  Trim: {
    request: [key, ...trimming.map(alternative)],
    run: `XTRIM key <${TRIMMING}>`,
    result: 'deleted',
  },
  Length: length('XLEN'),
  CreateGroup: {
    doc:
      'creates a consumer group, and the stream if necessary. It fails with the reason ' +
      'BUSYGROUP if the group exists.',
    request: [key, group, after('Deliver the entries after this ID; `$` for only new ones.', '0')],
    run: 'XGROUP CREATE key group after_id MKSTREAM',
    variant: 'CREATE',
  },
  DeleteGroup: {
    doc: 'deletes a consumer group. The stream must exist.',
    request: [key, group],
    run: 'XGROUP DESTROY key group',
    variant: 'DESTROY',
    result: 'bool found',
  },
  DeleteConsumer: {
    doc: 'deletes a consumer, and counts its pending entries, which are not delivered again.',
    request: [key, group, consumer],
    run: 'XGROUP DELCONSUMER key group consumer',
    variant: 'DELCONSUMER',
    result: 'pending',
  },
  ListGroups: {
    doc: 'returns the consumer groups of a stream, with their progress. The stream must exist.',
    request: [key],
    run: 'XINFO GROUPS key',
    variant: 'GROUPS',
    result: 'ConsumerGroup groups',
  },
  ReadGroup: {
    doc: 'delivers entries to one consumer, and can wait for some. They are pending until Ack.',
    request: [
      key,
      group,
      consumer,
      count,
      wait('uint32'),
      nonzero(
        after("`>` delivers new entries. An ID repeats the consumer's pending ones after it.", '>'),
      ),
      field('bool no_ack', 'The entries count as acknowledged at once.'),
    ],
    run:
      'XREADGROUP GROUP group consumer COUNT count [BLOCK wait_ms] [no_ack NOACK] ' +
      'STREAMS key after_id',
    result: 'entries',
  },
  Ack: { request: [key, group, ids], run: 'XACK key group ids', result: 'acknowledged' },
  ListPending: {
    doc: 'returns the entries that were delivered but not acknowledged, in pages.',
    request: [
      key,
      group,
      nonzero(field('string consumer', "Only this consumer's entries.")),
      minIdle,
    ],
    run: 'XPENDING key group [IDLE min_idle_ms] [(page_token | -] + page_limit [consumer]',
    variant: 'start',
    result: 'PendingEntry entries',
    paging: 'id',
  },
  Claim: {
    doc: 'gives pending entries to a consumer, and restarts their idle time.',
    request: [key, group, consumer, ids, minIdle],
    run: 'XCLAIM key group consumer min_idle_ms ids',
    result: 'entries',
  },
  ClaimIdle: {
    doc: 'gives a consumer the pending entries that others have abandoned, a page at a time.',
    request: [
      key,
      group,
      consumer,
      allowsZero(required('optional uint64 min_idle_ms', minIdle.comment)),
    ],
    run: 'XAUTOCLAIM key group consumer min_idle_ms [page_token | 0] COUNT page_size',
    paging: 'cursor',
  },
};

const PubSub = {
  Publish: {
    request: [required('string channel'), stated('bytes message')],
    run: 'PUBLISH channel message',
    result: 'receivers',
  },
};

const invocation = [
  routing(field('repeated string keys', 'The keys that it uses.')),
  field('repeated bytes args'),
  field('bool read_only', 'Reject writes, so that the call needs no commit.'),
];

const Scripts = {
  Eval: {
    doc: 'runs a Lua script atomically. Nodes cache the compiled script.',
    request: [required('string script', 'The Lua source.'), ...invocation],
    run: '[read_only EVAL_RO | EVAL] script #keys keys args',
    result: 'reply',
  },
  LoadLibrary: {
    doc: 'stores a library of Lua functions durably, and returns its name.',
    request: [
      required('string code', 'Starts with `#!lua name=NAME`.'),
      field('bool replace', 'Replace a library of that name.'),
    ],
    run: 'FUNCTION LOAD [replace REPLACE] code',
    variant: 'LOAD',
    result: 'string name',
  },
  CallFunction: {
    doc: 'runs a function of a library atomically.',
    request: [required('string name'), ...invocation],
    run: '[read_only FCALL_RO | FCALL] name #keys keys args',
    result: 'reply',
  },
};

export const services = {
  Hashes: ['map names to values. Each field can have a TTL of its own.', Hashes],
  Lists: ['are sequences of elements. By default, Push and Pop make a FIFO queue.', Lists],
  Sets: ['hold distinct members in no order.', Sets],
  SortedSets: ['hold distinct members, ordered by score and then bytewise.', SortedSets],
  Streams: ['are logs of entries, which the consumers of a group can share.', Streams],
  PubSub: ['sends messages to the callers of KV.Subscribe and to Redis subscribers.', PubSub],
  Scripts: ['run Lua on the server. Strings in their replies are always `binary`.', Scripts],
};
