/**
 * The JSON form of the messages of `cluster.proto`, and its schemas. A field keeps its name and its
 * comment, a 64-bit integer is a number, and an enum value is its name in lower camel case.
 */
import { UINT32_MAX } from '@cashe/codec';
import { enumValues, type Field, type Messages, messageFields } from './gen/cluster-fields.js';
import { body, named, objectOf, type Schema } from './schemas.js';

type MessageName = keyof Messages;
type Json = Readonly<Record<string, unknown>>;
type Schemas = Readonly<Record<string, Schema>>;
type ByMessage<Value> = Readonly<Partial<Record<MessageName, Value>>>;

/** The fields that responses leave out. */
const omitted: ByMessage<readonly string[]> = {
  StatusResponse: [
    'format_version_max',
    'limits',
    'redis_address',
    'redis_cluster_address',
    'redis_cluster_scanning',
  ],
  GroupStatus: ['applied_index', 'digest', 'first_index', 'arriving'],
  GroupLeader: ['group', 'pause_ms'],
  ListMembersResponse: ['slots', 'splitting', 'merging_into', 'slots_revision'],
  AddMemberResponse: ['genesis_record'],
  AccessToken: ['sha256'],
};

/** The nested messages that responses always have, although protobuf makes them optional. */
const alwaysPresent: ByMessage<readonly string[]> = {
  GroupStatus: ['leader'],
  HotKey: ['key'],
  LargeKey: ['key'],
  GetAccessResponse: ['policy'],
};

/** The fields that requests must have. A new field is optional, so that old requests stay valid. */
const required: ByMessage<readonly string[]> = {
  MoveReplicaRequest: ['group', 'from', 'to'],
  SplitGroupRequest: ['group'],
  SetAccessRequest: ['policy', 'expected_revision'],
  AccessPolicy: ['roles', 'bindings', 'tokens'],
  AccessRole: ['name', 'grants'],
  AccessGrant: ['verb', 'prefix'],
  AccessBinding: ['principal', 'role'],
  AccessToken: ['name'],
};

/** Converts a response message to JSON. */
export function jsonOf<Name extends MessageName>(type: Name, message: Messages[Name]): Json {
  return objectJson(type, message);
}

/** Converts a body that matches `requestSchema(type)` to its message. */
export function messageOf<Name extends MessageName>(type: Name, json: unknown): Messages[Name] {
  const entries = messageFields[type].map((field) => {
    const value = (json as Json)[field.jsonName];
    if (value === undefined) return [field.name, defaultOf(field)];
    return [field.name, convertEach(value, (item) => fieldValue(field, item))];
  });
  return Object.fromEntries(entries);
}

/** `extra` replaces the schemas of some fields, or adds fields that are always present. */
export function responseSchema(type: MessageName, extra: Schemas = {}): Schema {
  const fields = responseFields(type);
  const properties = { ...fieldSchemas(fields, responseItemSchema), ...extra };
  const optional = fields
    .filter(({ isOptional, jsonName }) => isOptional && !alwaysPresent[type]?.includes(jsonName))
    .map(({ jsonName }) => jsonName);
  const present = Object.keys(properties).filter((name) => !optional.includes(name));
  return objectOf(properties, present);
}

/** `rules` replaces the schemas of the fields that allow fewer values than their protobuf type. */
export function requestSchema(type: MessageName, rules: Schemas = {}): Schema {
  const properties = fieldSchemas(messageFields[type], requestItemSchema);
  return body({ ...properties, ...rules }, required[type] ?? []);
}

function responseFields(type: MessageName): readonly Field[] {
  return messageFields[type].filter(({ jsonName }) => !omitted[type]?.includes(jsonName));
}

function objectJson(type: MessageName, message: unknown): Json {
  const entries = responseFields(type).flatMap((field) => {
    const value = (message as Json)[field.name];
    if (value === undefined) return [];
    return [[field.jsonName, convertEach(value, (item) => fieldJson(field, item))]];
  });
  return Object.fromEntries(entries);
}

function convertEach(value: unknown, convert: (item: unknown) => unknown): unknown {
  return Array.isArray(value) ? value.map(convert) : convert(value);
}

function fieldJson(field: Field, value: unknown): unknown {
  if (field.kind === 'message') return objectJson(field.type, value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (field.kind !== 'enum') return value;
  return Object.entries(enumValues[field.type]).find(([, number]) => number === value)?.[0];
}

function fieldValue(field: Field, json: unknown): unknown {
  if (field.kind === 'message') return messageOf(field.type, json);
  if (field.kind === 'bytes') return Buffer.from(String(json), 'base64');
  return field.kind === 'enum' ? enumValues[field.type][String(json)] : json;
}

function defaultOf(field: Field): unknown {
  if (field.isRepeated) return [];
  if (field.isOptional) return undefined;
  if (field.kind === 'string' || field.kind === 'bytes') return fieldValue(field, '');
  return field.kind === 'bool' ? false : 0;
}

function fieldSchemas(fields: readonly Field[], itemSchema: (field: Field) => Schema): Schemas {
  const entries = fields.map((field) => {
    const item = itemSchema(field);
    const schema = field.isRepeated ? { type: 'array', items: item } : item;
    // A titled schema is shared by all fields of its type, so it cannot describe one of them.
    const isDescribed = field.description !== undefined && !('title' in schema);
    return [field.jsonName, isDescribed ? { ...schema, description: field.description } : schema];
  });
  return Object.fromEntries(entries);
}

function responseItemSchema(field: Field): Schema {
  if (field.kind !== 'message') return scalarSchema(field);
  const { type } = field;
  // The titles are the names of the types in generated clients, so they must not change.
  if (type === 'GroupLeader' || type.startsWith('Access')) return responseSchema(type);
  return named(type === 'GroupStatus' ? 'Group' : type, responseSchema(type));
}

function requestItemSchema(field: Field): Schema {
  if (field.kind === 'message') return requestSchema(field.type);
  if (field.kind !== 'uint32' && field.kind !== 'uint64') return scalarSchema(field);
  const maximum = field.kind === 'uint32' ? UINT32_MAX : Number.MAX_SAFE_INTEGER;
  return { type: 'integer', minimum: 0, maximum };
}

function scalarSchema(field: Field): Schema {
  if (field.kind === 'enum') {
    const names = Object.keys(enumValues[field.type]).filter((name) => name !== 'none');
    // Only a member's role can be unspecified.
    return { type: 'string', enum: field.type === 'MemberRole' ? [...names, 'none'] : names };
  }
  if (field.kind === 'string' || field.kind === 'bytes') return { type: 'string' };
  return { type: field.kind === 'bool' ? 'boolean' : 'integer' };
}
