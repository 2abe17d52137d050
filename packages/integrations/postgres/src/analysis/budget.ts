/** Ends a pass, after which the analysis falls back to whole tables. */
export class OverBudget extends Error {}

/** A unit is the work and the memory of visiting one node of a tree, or of making one object. */
const unitsMax = 500_000;
const itemsPerUnit = 10;
const charactersPerUnit = 100;

/**
 * Limits the work of one attempt at a query. It counts instead of measuring time, so the outcome is
 * the same on every machine. Whatever can grow faster than the query's text must spend from it.
 */
export class Budget {
  #unitsLeft = unitsMax;

  spend(units: number): void {
    this.#unitsLeft -= units;
    if (this.#unitsLeft < 0) throw new OverBudget();
  }

  /** Pays for one search or copy of an array, and returns it. */
  pass<Items extends readonly unknown[]>(items: Items): Items {
    this.spend((1 + items.length) / itemsPerUnit);
    return items;
  }

  /** Like `flatMap`, which takes many times as long for each item. */
  concat<Item, Part>(items: readonly Item[], partsOf: (item: Item) => readonly Part[]): Part[] {
    const all: Part[] = [];
    for (const item of items) for (const part of this.pass(partsOf(item))) all.push(part);
    return all;
  }

  /** Pays for reading a text once, and returns it. */
  read(text: string): string {
    this.spend(text.length / charactersPerUnit);
    return text;
  }
}
