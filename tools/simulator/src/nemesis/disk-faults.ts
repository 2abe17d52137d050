/**
 * Disk faults: slow syncs, I/O errors, full disks and corruption. A quorum of disks always stays
 * intact.
 */
import type { DamageKind } from '../environment/damage.js';
import type { DiskOperation } from '../environment/disk-faults.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import { crash, type Fault, type FaultContext, startAgain } from './context.js';
import type { DiskFaultKind } from './kinds.js';
import { rollBack } from './rollback.js';

const SLOW_SYNC_MS_MAX = 2_500;
const SLOW_MS_MAX = 4_000;
const FULL_MS_MAX = 4_000;
const DOWN_MS_MAX = 1_500;
const REPAIR_MS_MAX = 3_000;
/** Upper bound on the operations that succeed before the injected error. */
const SKIPS_MAX = 4;
/** A node must stop within this time after a failed WAL write or fsync. */
const STOP_WITHIN_MS = 200;

function slowDisk({ random, later }: FaultContext, nodes: readonly SimulatedNode[]): boolean {
  for (const node of nodes) {
    node.slowSyncMs = random.between(10, SLOW_SYNC_MS_MAX);
    later(SLOW_MS_MAX, () => {
      node.slowSyncMs = 0;
    });
  }
  return nodes.length > 0;
}

/** Makes one disk operation fail. If the node stops as a result, it is restarted later. */
function fail(context: FaultContext, operation: DiskOperation): boolean {
  const { world, random, any, later } = context;
  const { diskFaults } = any;
  diskFaults.onReport = ({ path }) => {
    world.trace(() => `${any.nodeId}: ${operation} of ${path} fails`);
    if (operation !== 'read' && path.includes('/wal/')) mustStop(context, any);
    later(DOWN_MS_MAX, () => startAgain(any));
  };
  diskFaults.arm(operation, random.below(SKIPS_MAX));
  return true;
}

function mustStop({ world }: FaultContext, node: SimulatedNode): void {
  const alive = node.alive();
  // Use `node.enter`, so that a paused process is checked only after it resumes.
  node.enter(() => {
    world.time.after(STOP_WITHIN_MS, () => {
      node.enter(() => {
        if (!alive() || !node.isUp || node.isEnding) return;
        const text = `${node.nodeId} kept running after a failed WAL write or fsync`;
        world.fail(new SimulationFailure('safety', text));
      });
    });
  });
}

/**
 * Corrupts a node's durable data, unless that would leave half of a multi-node cluster corrupt. The
 * node must refuse to start. Its data is restored after a delay or when all faults are healed.
 */
function damageDisk(context: FaultContext, kind: DamageKind): boolean {
  const { world, random, any, later } = context;
  const damaged = world.nodes.filter((node) => node.damagedBy !== undefined).length;
  if (any.damagedBy !== undefined || !any.isUp) return false;
  if (2 * (damaged + 1) >= world.nodes.length && world.nodes.length > 1) return false;
  crash(context, any, random.pick([0, 0.5, 1]));
  const what = any.damage(kind, random);
  if (what === undefined) return true;
  world.trace(() => `${any.nodeId}: ${what}`);
  later(2 * REPAIR_MS_MAX, () => repair(any));
  return true;
}

/** Restores the node's data from before the corruption and restarts the node. */
export function repair(node: SimulatedNode): void {
  if (node.damagedBy === undefined) return;
  node.repair();
  startAgain(node);
}

export const diskFaults: Readonly<Record<DiskFaultKind, Fault>> = {
  slowDisk: (context) => slowDisk(context, [context.any]),
  slowFollowers: (context) =>
    slowDisk(
      context,
      context.world.nodes.filter((node) => node !== context.leader),
    ),
  writeError: (context) => fail(context, 'write'),
  syncError: (context) => fail(context, 'sync'),
  readError: (context) => fail(context, 'read'),
  diskFull: ({ any, later }) => {
    any.diskFaults.isFull = true;
    later(FULL_MS_MAX, () => {
      any.diskFaults.isFull = false;
      startAgain(any);
    });
    return true;
  },
  bitFlip: (context) => damageDisk(context, 'bitFlip'),
  truncation: (context) => damageDisk(context, 'truncation'),
  snapshotBitFlip: (context) => damageDisk(context, 'snapshotBitFlip'),
  rollBack,
};
