/** Loads a node's TLS certificate, which all its ports share. This is the first startup step. */

import type { Logger } from '@cashe/host';
import type { NodeOptions, TlsOptions } from '../../config/options.js';
import type { PortTls } from '../../net/tls-acceptor.js';
import { TlsMaterial } from '../../net/tls-material.js';
import { defaultTransportLimits, type TransportLimits } from '../../rpc/index.js';
import { realScheduler } from '../../system/real-time.js';
import { Storage, type StorageSizes } from './storage.js';

/**
 * Loads the node's certificate, key and CA, or returns undefined if TLS is off. Rejects with a
 * TlsMaterialError if they are unusable.
 */
export async function loadMaterial(
  node: Pick<NodeOptions, 'id' | 'tls'> & Partial<NodeOptions>,
  log: Logger,
  pollMs: number | undefined,
): Promise<TlsMaterial | undefined> {
  const { id, tls } = node;
  if (tls === undefined) return undefined;
  const verifies = whomItVerifies(node);
  const options = { files: tls, nodeId: id, verifies, log, scheduler: realScheduler };
  return TlsMaterial.load(pollMs === undefined ? options : { ...options, pollMs });
}

function whomItVerifies(node: Partial<NodeOptions>): 'peers' | 'everyClient' | 'optionally' {
  const { join, founders = [], waitForJoin, tls, http, redis } = node;
  if (join !== undefined || founders.length > 1 || waitForJoin) return 'peers';
  const ports = [tls, http?.rest && http, redis?.listen && redis];
  return ports.some((port) => port && port.clientAuth !== 'require') ? 'optionally' : 'everyClient';
}

export async function openStorage(
  dataDir: string,
  sizes: StorageSizes,
  material: TlsMaterial | undefined,
): Promise<Storage> {
  try {
    return await Storage.open(dataDir, sizes);
  } catch (error) {
    material?.close();
    throw error;
  }
}

/**
 * The peer transport's limits. Peer connections get the same maximum age as client connections, so
 * that neither outlives its certificate for long.
 */
export function peerLimits({
  connectionAgeMs,
}: Pick<NodeOptions['limits'], 'connectionAgeMs'>): TransportLimits {
  return { ...defaultTransportLimits, connectionAgeMs };
}

/** The TLS settings of the client port. */
export function portTls(
  tls: TlsOptions | undefined,
  material: TlsMaterial | undefined,
): PortTls | undefined {
  if (tls === undefined || material === undefined) return undefined;
  return { material, clientAuth: tls.clientAuth };
}
