/** Finds the primaries of a Redis Cluster in the reply of CLUSTER NODES. */

interface Primary {
  readonly host: string;
  readonly port: number;
  /** It is the node that replied. */
  readonly isConnected: boolean;
  /** Its ranges of slots, as Redis lists them. */
  readonly slots: string;
}

/** Omits primaries without slots. `defaultHost` stands in for an address that is not known. */
export function primariesOf(nodes: string, defaultHost: string): Primary[] {
  return nodes.split(/\r?\n/).flatMap((line) => {
    const [, address = '', flagList = '', , , , , , ...slots] = line.trim().split(' ');
    const flags = flagList.split(',');
    if (!flags.includes('master') || slots.length === 0) return [];
    // The address is ip:port@bus-port[,hostname]. A certificate usually has only the host name.
    const [, ip, port, hostname] =
      /^([^@]*):(\d+)(?:@\d+)?(?:,([^,=]*)(?:,|$))?/.exec(address) ?? [];
    const host = hostname || ip || defaultHost;
    return {
      host,
      port: Number(port ?? 0),
      isConnected: flags.includes('myself'),
      slots: slots.join(' '),
    };
  });
}
