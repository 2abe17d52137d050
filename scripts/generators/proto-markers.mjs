// Markers describe the API to the generator of the client. They stand in a comment line of their
// own, before a declaration or after a field, as `+flag` or `+name=value`.
//
// Custom options would do the same, but they need descriptor.proto, which protobufjs and some
// packages of protoc lack, and their types would appear in every user's stubs.

const FLAG = /^$/;
const MESSAGE = /^\w+$/;
/** A field. A dot leads into a nested message. */
const PATH = /^[\w.]+$/;

/** The form of each marker's value, by the kind of declaration. */
const markers = {
  service: {
    // A write is safe to repeat with an `idempotency-key`.
    idempotency_keys: FLAG,
  },
  method: {
    // Applications do not call this method.
    internal: FLAG,
    // The request's field that takes the previous page's token.
    'paging.token': PATH,
    // The response's token. After the last page it is absent or empty.
    'paging.next_token': PATH,
    // The response's numbers whose sums over all pages are the call's result. The first counts what
    // the call has changed.
    'paging.total': /^\w+(,\w+)*$/,
    // With `total`: the request's field that asks for a single page, unless it is absent or empty.
    'paging.one_page': PATH,
    // How a stream continues at another node. The client repeats the request:
    //   positions  with the last of the responses' `positions` for each group
    //   gap        and reports a `gap` in the place of the second `subscribed`
    //   state      and each response has the whole state
    //   holder     or watches the request's `key` instead, in order to miss no holder of that lock
    resumption: /^(positions|gap|state|holder)$/,
    // The response's list whose items each have a `code`, a `message` and an `outcome`. The call
    // has done its work only if every code is CODE_OK.
    entry_statuses: PATH,
    // The call's timeout limits the wait for each response of the stream, not only for the first.
    times_each_response: FLAG,
    // The stream ends without an error when its client is closed.
    ends_on_close: FLAG,
    // After this call, a client's own caches must show the writes of the lock's previous holder.
    acquires_lock: FLAG,
    // If the request has this flag, the items of the response's list have no values.
    'omission.flag': PATH,
    'omission.list': PATH,
  },
  message: {
    // A message of a response that has this request's required fields, but cannot take its place.
    resembles: MESSAGE,
  },
  field: {
    // A request must state the field, even if it is empty or 0. A node cannot tell these from an
    // absent field, so only a client can check this. In a oneof, one of the cases is required.
    required: FLAG,
    // A request must state at least one of the message's fields that have this marker.
    alternative: FLAG,
    // A request must not state 0 or an empty value, which a node rejects or takes for an absent
    // field. Each number in a request has either this marker, `allows_zero` or `wait`.
    nonzero: FLAG,
    // The client sends 0, because a node does what 0 says, or rejects it.
    allows_zero: FLAG,
    // The node may wait for this many ms before it responds. With 0 it does not wait.
    wait: FLAG,
    // The field is a key, or a message that contains one. The leader of the first such key's shard
    // serves the call fastest.
    routing: FLAG,
    // The field is a Redis command, whose keys route the call, and whose timeout counts as `wait`.
    command: FLAG,
    // The field is a number of ms since the start of the attempt that this response belongs to.
    since_attempt: FLAG,
    // Only the Session stream uses the field.
    internal: FLAG,
    // The fields of this field's message that are rejected here.
    without: /^\w+(,\w+)*$/,
    // Each key of this list stands for an item with only that `key`, at the front of the named list.
    short_for: PATH,
  },
};

const MARKER_LINES = /^ *\+[a-z].*\n?/gm;

export const camelCase = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

export const withoutMarkers = (comment) => comment.replace(MARKER_LINES, '');

/** Removes the markers from the comments of file descriptors. */
export function stripMarkers(files) {
  for (const location of files.flatMap((file) => file.sourceCodeInfo.location)) {
    for (const side of ['leadingComments', 'trailingComments']) {
      if (location[side] !== '') location[side] = withoutMarkers(location[side]);
    }
  }
}

/** Returns a declaration's markers as an object: `+paging.next_token=x` is `paging.nextToken`. */
export function rulesOf({ name, file, marked }, kind) {
  const rules = {};
  const words = (marked.match(MARKER_LINES) ?? []).flatMap((line) => line.trim().split(/ +/));
  for (const word of words) {
    const [, marker, value = ''] = /^\+([\w.]+)(?:=(.+))?$/.exec(word) ?? [];
    if (!markers[kind][marker]?.test?.(value)) {
      throw new Error(
        `${file.name}: ${name} has "${word}", which proto-markers.mjs does not allow`,
      );
    }
    const [outer, inner] = camelCase(marker).split('.');
    rules[outer] = inner ? { ...rules[outer], [inner]: value } : value || true;
  }
  return rules;
}
