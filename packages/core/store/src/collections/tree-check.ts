/** Checks an element tree against a full recount; for invariant checks only. */
import { StateMachineError } from '../error.js';
import { Branch, CHILDREN_MAX, type Node } from './branch.js';
import type { ElementTree } from './element-tree.js';
import { digestOfRun, type Layout } from './layout.js';
import { LEAF_BYTES_MAX, Leaf, Totals } from './leaf.js';
import type { Counted, LeafMemory } from './leaf-memory.js';

/** Throws a StateMachineError if the stored tree is malformed. */
export function checkTree(tree: ElementTree): void {
  const { layout } = tree;
  checkNode(layout, tree.root);
  for (let rank = 0; rank < tree.size; ) {
    const { leaf } = tree.locate(rank);
    for (const index of [0, leaf.size - 1]) {
      const element = layout.elementAt(leaf.run, leaf.offsetOf(layout, index));
      holds('separators lead to each element', tree.rank(element) === rank + index);
    }
    rank += leaf.size;
  }
}

/**
 * Checks the reference counts, and that no buffer has leaked. `areAll` is false if a snapshot or a
 * migration may have further trees.
 */
export function checkReferences(
  memory: LeafMemory,
  trees: readonly ElementTree[],
  areAll: boolean,
): void {
  const counts = new Map<Counted, number>(memory.unreferenced.map((node) => [node, 0]));
  const count = (node: Node): void => void counts.set(node, (counts.get(node) ?? 0) + 1);
  for (const { root } of trees) count(root);
  for (const node of counts.keys()) if (node instanceof Branch) node.children.forEach(count);
  let usedBytes = 0;
  for (const [node, references] of counts) {
    const isCounted = areAll ? node.references === references : node.references >= references;
    holds('a node counts its references', isCounted);
    if (node instanceof Leaf) usedBytes += node.run.length;
  }
  holds('all leaves belong to trees', !areAll || usedBytes === memory.usedBytes);
}

/** Returns the node's height. */
function checkNode(layout: Layout, node: Node): number {
  const totals = new Totals();
  let height = 0;
  if (node instanceof Branch) {
    const { children, separators } = node;
    const heights = new Set(children.map((child) => checkNode(layout, child)));
    holds('leaves have the same depth', heights.size === 1);
    holds('a branch is not overfull', children.length <= CHILDREN_MAX);
    holds('children are separated', separators.length === children.length - 1);
    holds(
      'no child is empty',
      children.every((child) => child.size > 0),
    );
    for (const child of children) totals.include(child);
    height = 1 + Math.max(...heights);
  } else {
    holds('a leaf is not overfull', node.size === 1 || node.bytes <= LEAF_BYTES_MAX);
    totals.size = layout.count(node.run.subarray(0, node.bytes));
    totals.bytes = node.bytes;
    totals.add(digestOfRun(layout, node.run, 0, node.bytes));
  }
  const isSame = totals.size === node.size && totals.bytes === node.bytes && totals.equals(node);
  holds('a node has the totals of its entries', isSame);
  return height;
}

export function holds(what: string, is: boolean): void {
  if (!is) throw new StateMachineError(`invariant: ${what}`);
}
