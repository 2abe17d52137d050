// The parts of placement that the tests of @cashe/execution observe or call.
export { Budgets } from '../../src/placement/budgets.js';
export { Cancellations } from '../../src/placement/cancellations.js';
export { largeGroupError } from '../../src/placement/group-fit.js';
export { Placement } from '../../src/placement/placement.js';
export { Regrouping } from '../../src/placement/regrouping.js';
export { SlotMigration } from '../../src/placement/slot-migration.js';
export { setBudget } from '../../src/placement/split-budget.js';
export { Splits } from '../../src/placement/splits.js';
