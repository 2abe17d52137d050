/** Keeps the parsed form of small JSON values, because copying one is much faster than parsing. */
import { textOf } from '../../calls/values.js';
import { heapBytesOf } from './heap-bytes.js';

const PARSED_BYTES_MAX = 8192;
/** The approximate memory of a Uint8Array, its buffer and its record here, without the content. */
const ARRAY_BYTES = 400;
const TEMPLATE_BYTES = 56;

type Tree = Record<string | number, unknown>;

/** An object or array that no caller sees. Its nested objects and arrays form a linked list. */
interface Template {
  readonly tree: Tree;
  /** The template's property name or index in its parent. */
  readonly name: string | number;
  readonly firstMember: Template | undefined;
  readonly next: Template | undefined;
}

type Restore = (json: unknown) => unknown;

/** How bytes hold a value as JSON. */
export interface JsonForm {
  textIn(bytes: Uint8Array): string;
  /** Returns a function that turns the parsed text into the value, unless it is the value. */
  restorerOf(text: string): Restore | undefined;
}

const plainJson: JsonForm = { textIn: (bytes) => textOf('', bytes), restorerOf: () => undefined };

interface Parsed {
  readonly form: JsonForm;
  readonly template: Template;
  readonly restore: Restore | undefined;
}

/** Adds to the size of a value in the near cache. Returns false if the cache cannot keep that. */
export type Grow = (bytes: number) => boolean;

/**
 * A value whose parsed form is not kept yet. That form has many objects, which every full garbage
 * collection visits, so it is kept only from the second read on.
 */
interface Unparsed {
  readonly grow: Grow;
  wasRead: boolean;
}

export class ParsedValues {
  readonly #known = new WeakMap<Uint8Array, Parsed | Unparsed>();

  /** Returns the size of bytes that enter the near cache. Their parsed form is added later. */
  readonly sizeOf = (bytes: Uint8Array, grow: Grow): number => {
    if (bytes.length <= PARSED_BYTES_MAX) this.#known.set(bytes, { grow, wasRead: false });
    return bytes.buffer.byteLength + ARRAY_BYTES;
  };

  /** Returns a new value at each call. The bytes must never change. */
  readonly decode = (bytes: Uint8Array): unknown => this.decodeAs(plainJson, bytes);

  decodeAs(form: JsonForm, bytes: Uint8Array): unknown {
    const known = this.#known.get(bytes);
    if (known !== undefined && 'form' in known && known.form === form) {
      const copy = copyOf(known.template);
      return known.restore ? known.restore(copy) : copy;
    }
    const text = form.textIn(bytes);
    const restore = form.restorerOf(text);
    let json: unknown = JSON.parse(text);
    if (known !== undefined && 'grow' in known) {
      if (known.wasRead) this.#known.delete(bytes);
      if (known.wasRead && isTree(json) && known.grow(heapBytesOf(json, TEMPLATE_BYTES))) {
        const template = templateOf(json, '', undefined);
        this.#known.set(bytes, { form, template, restore });
        json = copyOf(template);
      }
      known.wasRead = true;
    }
    return restore ? restore(json) : json;
  }
}

function isTree(value: unknown): value is Tree {
  return typeof value === 'object' && value !== null;
}

function templateOf(tree: Tree, name: Template['name'], next: Template | undefined): Template {
  let firstMember: Template | undefined;
  for (const own of Array.isArray(tree) ? tree.keys() : Object.keys(tree)) {
    const member = tree[own];
    if (isTree(member)) firstMember = templateOf(member, own, firstMember);
  }
  return { tree, name, firstMember, next };
}

function copyOf({ firstMember, tree }: Template): unknown {
  const copy = (Array.isArray(tree) ? tree.slice() : { ...tree }) as Tree;
  for (let member = firstMember; member !== undefined; member = member.next) {
    copy[member.name] = copyOf(member);
  }
  return copy;
}
