/**
 * Watches a node's disk and certificates, to give notice before they cause an outage.
 *
 * A slow disk is reported only if the node has written within the last 30 s.
 */
import { quantity } from '@cashe/codec';
import type { NodeView } from '@cashe/host';
import type { NodeResources } from '@cashe/proto';
import { chainEndMs, daysLeftIfDue, type Validity } from '../net/certificate-expiry.js';
import type { DiskSpace } from '../system/disk-space.js';

interface ResourcePorts {
  /** Of the data directory. */
  statfs(): Promise<DiskSpace>;
  recentWrites(): { readonly medianMs: number; readonly count: number } | undefined;
  readonly certificate: { readonly chain: readonly Validity[] } | undefined;
  configurationNotices?(): readonly string[];
}

const MIB = 1024 * 1024;
/** These are the thresholds of the alerts CasheDiskSlow and CasheDiskSpaceLow. */
const SLOW_SYNC_MS = 100;
const SPARE_BYTES = 1024 * MIB;
const SPARE_SNAPSHOTS = 2;
/** After this many samples without a write, nothing shows that the disk is still slow. */
const IDLE_SAMPLES_MAX = 30;

export class Resources {
  readonly #ports: ResourcePorts;
  #disk: { readonly diskFreeBytes: number; readonly diskBytes: number } | undefined;
  #isMeasuring = false;
  #writeCount = 0;
  #idleSamples = 0;

  constructor(ports: ResourcePorts) {
    this.#ports = ports;
  }

  /** Call this once per second. It never rejects. */
  async sample(): Promise<void> {
    const count = this.#ports.recentWrites()?.count ?? 0;
    this.#idleSamples = count === this.#writeCount ? this.#idleSamples + 1 : 0;
    this.#writeCount = count;
    // A disk that hangs must not take up more than one thread.
    if (this.#isMeasuring) return;
    this.#isMeasuring = true;
    const {
      bavail = 0,
      blocks = 0,
      bsize = 0,
    } = (await this.#ports.statfs().catch(() => undefined)) ?? {};
    // Elastic file systems report no size, or exabytes.
    const isSized = blocks > 0 && Number.isSafeInteger(Math.max(blocks, bavail) * bsize);
    this.#disk = isSized ? { diskFreeBytes: bavail * bsize, diskBytes: blocks * bsize } : undefined;
    this.#isMeasuring = false;
  }

  of({ groups, nodeId }: Pick<NodeView, 'groups' | 'nodeId'>, wallMs: number): NodeResources {
    const { certificate } = this.#ports;
    const { count = 0, medianMs = 0 } = this.#ports.recentWrites() ?? {};
    const notices = [...(this.#ports.configurationNotices?.() ?? [])];
    if (medianMs > SLOW_SYNC_MS && this.#idleSamples < IDLE_SAMPLES_MAX) {
      notices.push(`The disk of ${nodeId} is slow: a sync takes ${Math.round(medianMs)} ms.`);
    }
    const storedBytes = groups.reduce((sum, { stats }) => sum + stats.bytes, 0);
    const wantedBytes = SPARE_BYTES + SPARE_SNAPSHOTS * storedBytes;
    if (this.#disk !== undefined && this.#disk.diskFreeBytes < wantedBytes) {
      const [free, wanted] = [this.#disk.diskFreeBytes, wantedBytes].map((one) =>
        Math.floor(one / MIB),
      );
      notices.push(
        `The disk of ${nodeId} has ${free} MiB free; keep ${wanted} MiB for its log and snapshots.`,
      );
    }
    const chain = certificate?.chain ?? [];
    for (const [name, all] of Object.entries({
      certificate: chain.slice(0, 1),
      CA: chain.slice(1),
    })) {
      const days = Math.min(...all.map((one) => daysLeftIfDue(one, wallMs) ?? Infinity));
      if (days < Infinity) notices.push(`The ${name} of ${nodeId} ${expiryText(days)}.`);
    }
    return {
      syncUs: count === 0 ? undefined : Math.round(medianMs * 1000),
      ...this.#disk,
      certificateExpiryMs: certificate && chainEndMs(chain),
      notices,
    };
  }
}

function expiryText(days: number): string {
  if (days < 0) return 'has expired';
  return days === 0 ? 'expires within a day' : `expires in ${quantity(days, 'day')}`;
}
