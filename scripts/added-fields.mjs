// What was added to a message or service after its first release, and is not declared `optional`.
// Programs of earlier releases write such messages and servers without it, so the generators let
// them leave it out. See CONTRIBUTING.md#keep-compatibility.

/** These become optional properties. Add new repeated fields and RPCs here. */
const optional = {
  BackupStart: ['cache'],
  ClusterServer: ['planSplit', 'mergeGroup', 'cancelReshard'],
  EntryHeader: ['span', 'premises'],
  EntryPayload: ['part'],
  GroupStatus: ['voterMatchIndexes'],
  KVServer: ['subscribe'],
  SplitGroupCommand: ['choice'],
};

/**
 * A release declared these as always present, so its programs read them without a check. They can
 * be left out, but their type never includes `undefined`. This list never grows.
 */
const released = {
  AppendEntriesRequest: ['pauseMessages'],
  AppendEntriesResponse: ['pauseMessages'],
  CommandRequest: ['writer'],
  ForwardedWrite: ['recencyHints'],
  GroupState: ['usedSlots', 'revision', 'reshard'],
  HeartbeatRequest: ['servesReadIndex'],
  NodeOverview: ['outdated'],
  NodeReport: ['evictsCollections', 'steps'],
  Samples: ['pauses'],
  SplitGroupCommand: ['reused'],
  StatusResponse: ['steps'],
};

/** Removes the properties, with their comments, from an interface's body and returns them. */
function take(owner, body, names = []) {
  let rest = body;
  const taken = names.map((name) => {
    const comment = String.raw`(?:  /\*\*(?:(?!\*/).)*\*/\n)?`;
    const match = new RegExp(String.raw`^(${comment})  ${name}:\s([^;]*);\n`, 'ms').exec(rest);
    if (match === null) throw new Error(`${owner} has no required property ${name}`);
    rest = rest.replace(match[0], '');
    return { name, comment: match[1], type: match[2].trim() };
  });
  return [rest, taken];
}

const lines = (properties, line) => `{\n${properties.map(line).join('')}}`;

function relaxedType(whole, name, base, body) {
  const [withoutOptional, added] = take(name, body, optional[name]);
  const [rest, present] = take(name, withoutOptional, released[name]);
  if (added.length + present.length === 0) return whole;
  const addedLines = added.map((one) => `${one.comment}  ${one.name}?: ${one.type};\n`).join('');
  // An optional handler does not fit the index signature of a server's base type.
  if (base) return `export type ${name} = ${base} & {\n${rest}${addedLines}};`;
  if (present.length === 0) return `export interface ${name} {\n${rest}${addedLines}}`;
  // An object may lack what an index signature describes. Reading it through a union does not add
  // `undefined`, even with `noUncheckedIndexedAccess`.
  const given = lines(present, (one) => `${one.comment}  ${one.name}: ${one.type};\n`);
  const leftOut = lines(present, (one) => `  [name: \`${one.name}\${string}\`]: ${one.type};\n`);
  return `export type ${name} = {\n${rest}${addedLines}} & (${given} | ${leftOut});`;
}

/** Rewrites the interfaces in generated source. */
export function withRelaxedTypes(source) {
  return source.replace(/^export interface (\w+)(?: extends (\w+))? \{\n(.*?)^\}/gms, relaxedType);
}

/** Makes ts-proto's `encode` and `toJSON` treat a missing field like its default value. */
export function withRelaxedEncoders(source) {
  return source.replace(/^export const (\w+): MessageFns<.*?^\};/gms, (functions, name) => {
    const names = [...(optional[name] ?? []), ...(released[name] ?? [])];
    const field = `message\\.(?:${names.join('|')})`;
    return functions
      .replace(new RegExp(String.raw`(?<=for \(const v of ${field})(?=\))`, 'g'), ' ?? []')
      .replace(new RegExp(String.raw`(${field})\.push\(`, 'g'), optional[name] ? '$1!.push(' : '$&')
      .replace(new RegExp(String.raw`(${field})\.length !== 0`, 'g'), '$1?.length')
      .replace(new RegExp(String.raw`if \((${field}) !== (0|false)\)`, 'g'), 'if ($1)');
  });
}
