// What was added to a message or service after its first release, and is not declared `optional`.
// Programs of earlier releases write such messages and servers without it, so the generators let
// them leave it out. See docs/contributing/compatibility.md.

/** These become optional properties. Add new repeated fields and RPCs here. */
const optional = {
  BackupStart: ['cache'],
  ClusterServer: ['cancelReshard'],
  EntryHeader: ['span', 'premises'],
  EntryPayload: ['part'],
  FoundResponse: ['settingHashes'],
  GroupStatus: ['voterMatchIndexes'],
  NodeIdentity: ['recoveredLogs', 'recoveredShards'],
  OpOutcome: ['omitted'],
  RaftServer: ['dialBack'],
  Samples: ['clients', 'prefixes', 'longCommands'],
  SplitGroupCommand: ['choice'],
};

/**
 * A release declared these as always present, so its programs read them without a check. They can
 * be left out, but their type never includes `undefined`. This list never grows.
 */
const released = {
  AppendEntriesRequest: ['pauseMessages'],
  AppendEntriesResponse: ['pauseMessages'],
  ClusterServer: ['planSplit', 'mergeGroup'],
  CommandRequest: ['writer'],
  ForwardedWrite: ['recencyHints'],
  GroupState: ['usedSlots', 'revision', 'reshard'],
  HeartbeatRequest: ['servesReadIndex'],
  KVServer: ['subscribe'],
  NodeOverview: ['outdated'],
  NodeReport: ['evictsCollections', 'steps'],
  Samples: ['pauses'],
  SplitGroupCommand: ['reused'],
  StatusResponse: ['steps'],
};

/** The directive is in a doc comment, because declaration files keep only those. */
const omittableSource = `
type Same<T> = T;
/** @ts-ignore The compiler supports a generic base, but cannot check it. */
interface MembersOf<T extends object> extends Same<T> {}
/**
 * Members that are present when read, but that a stub may leave out. TypeScript treats a union's
 * property in this way if another alternative has an index signature. Unlike the union itself, an
 * interface that inherits the property can be extended, spread and mapped.
 */
type Omittable<T extends object> = MembersOf<T | Record<string, never>>;
`;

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

const linesOf = (properties, mark) =>
  properties.map(({ comment, name, type }) => `${comment}  ${name}${mark}: ${type};\n`).join('');

function relaxedType(whole, name, base, body) {
  const [withoutOptional, added] = take(name, body, optional[name]);
  const [rest, present] = take(name, withoutOptional, released[name]);
  if (added.length + present.length === 0) return whole;
  const own = `{\n${rest}${linesOf(added, '?')}}`;
  if (!base && present.length === 0) return `export interface ${name} ${own}`;
  // An optional handler does not fit the index signature of a server's base type.
  const parts = base ? [base, own] : [own];
  if (present.length > 0) {
    // Unlike an interface, the type of its copy is assignable to `Record<string, unknown>`.
    parts.push(`ReturnType<({ ...copy }: Omittable<{\n${linesOf(present, '')}}>) => typeof copy>`);
  }
  return `export type ${name} = ${parts.join(' & ')};`;
}

/** Rewrites the interfaces in generated source. */
export function withRelaxedTypes(source) {
  const declaration = /^export interface (\w+)(?: extends (\w+))? \{\n(.*?)^\}/gms;
  const relaxed = source.replace(declaration, relaxedType);
  return relaxed.includes('Omittable<') ? relaxed + omittableSource : relaxed;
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
