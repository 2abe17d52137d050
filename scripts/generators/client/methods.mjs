// Derives what the client does for an RPC from the markers in its proto.
import { camelCase } from '../proto-markers.mjs';

function effectOf(service, { options }) {
  if (options?.idempotencyLevel === 'NO_SIDE_EFFECTS') return 'read';
  if (options?.idempotencyLevel === 'IDEMPOTENT') return 'idempotent';
  return service.rules.idempotencyKeys ? 'keyed' : 'write';
}

/** The paths of the strings that may be a request's key. A oneof holds its case in `value`. */
function keyPathsIn(messages, name) {
  const paths = messages
    .get(name)
    .fields.filter(({ rules }) => rules.routing)
    .flatMap((field) => {
      const own = field.oneof ? `${field.oneof}.value` : field.name;
      if (field.kind === 'string') return own;
      const inner = field.kind === 'message' ? keyPathsIn(messages, field.type) : [];
      if (inner.length === 0) throw new Error(`${name}.${field.protoName} routes, but has no key`);
      return inner.map((path) => `${own}.${path}`);
    });
  return [...new Set(paths)];
}

/** Spells a marker's path as JavaScript does. Throws unless the message has such a field. */
export function pathIn(messages, name, path) {
  if (path === undefined) return undefined;
  let message = messages.get(name);
  for (const step of path.split('.')) {
    const field = message?.fields.find(({ protoName }) => protoName === step);
    if (field === undefined) throw new Error(`a marker names ${name}.${path}, which is no field`);
    message = messages.get(field.type);
  }
  return camelCase(path);
}

/** The first property by which the message that a request resembles differs from it. */
export function telltaleOf(messages, { fields, rules }) {
  const isForeign = ({ name }) => !fields.some((own) => own.name === name);
  return rules.resembles && messages.get(rules.resembles).fields.find(isForeign).name;
}

/** A node cannot tell 0 from an absent field, and its default may do more than 0 asks for. */
export function requireZeroMarkers({ name, file, fields }) {
  for (const { protoName, kind, rules } of fields) {
    if (!/int|fixed|float|double/.test(kind)) continue;
    if ([rules.nonzero, rules.allowsZero, rules.wait].filter(Boolean).length === 1) continue;
    throw new Error(`${file}: say what 0 means in ${name}.${protoName}, with one marker after the field:
  ... ${protoName} = N; // +nonzero      a node takes 0 for an absent field, so the client rejects it
  ... ${protoName} = N; // +allows_zero  0 does no more than it says, so the client sends it
For data.proto, wrap the field in nonzero() or allowsZero() in scripts/generators/services/calls.mjs.`);
  }
}

/** Returns a `Method` of the client's schema.ts. */
export function rowOf(messages, service, method) {
  const { request, response, rules } = method;
  const marked = (name, flag) => messages.get(name).fields.find((one) => one.rules[flag])?.name;
  const routing = keyPathsIn(messages, request);
  return {
    path: `/cashe.v1.${service.name}/${method.name}`,
    request,
    response,
    effect: effectOf(service, method),
    isStream: method.serverStreaming || undefined,
    routing: routing.length > 0 ? routing : undefined,
    command: marked(request, 'command'),
    wait: marked(request, 'wait'),
    sinceAttempt: marked(response, 'sinceAttempt'),
    paging: rules.paging && {
      token: pathIn(messages, request, rules.paging.token ?? ''),
      nextToken: pathIn(messages, response, rules.paging.nextToken ?? ''),
      total: rules.paging.total?.split(',').map((path) => pathIn(messages, response, path)),
      onePage: pathIn(messages, request, rules.paging.onePage),
    },
    entryStatuses: pathIn(messages, response, rules.entryStatuses),
    omission: rules.omission && {
      flag: pathIn(messages, request, rules.omission.flag ?? ''),
      list: pathIn(messages, response, rules.omission.list ?? ''),
    },
    resumption: rules.resumption,
    timesEachResponse: rules.timesEachResponse,
    endsOnClose: rules.endsOnClose,
    acquiresLock: rules.acquiresLock,
  };
}

const RESUMES = 'If its node is lost, the stream resumes at another node';
const resumptions = {
  positions: `${RESUMES}, after the last change. A \`gap\` reports changes that no node has kept.`,
  gap: `${RESUMES}, and reports a \`gap\`.`,
  state: `${RESUMES}, with the current state.`,
  holder: `${RESUMES}. It skips holders only if no node has kept their changes.`,
};

/** The paragraphs that a call's tooltip has in addition to the RPC's comment. */
export function behaviourOf(name, { isStream, resumption, paging, entryStatuses }) {
  if (isStream) {
    const loss = resumptions[resumption] ?? 'If its node is lost, the stream fails.';
    return [`${loss} If its \`signal\` is aborted, the loop throws ABORTED.`];
  }
  if (entryStatuses) {
    return ["It fails if any entry is rejected. The error's `errors` then say which ones were."];
  }
  if (paging === undefined) return [];
  if (!paging.total) return [`This returns one page. \`${name}Pages\` returns all of them.`];
  const unless = paging.onePage
    ? `, unless \`${paging.onePage}\` is set, and neither 0 nor empty`
    : '';
  return [`This covers all pages${unless}. The timeout is per page.`];
}
