/** Parses the reply of CLUSTER NODES. */

export interface ClusterNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** It is the node that replied. */
  readonly isConnected: boolean;
  readonly epoch: number;
  /** Its ranges of slots, as Redis lists them; '' unless it is a primary. */
  readonly slots: string;
}

/** `defaultHost` stands in for an address that is not known. */
export function nodesOf(reply: string, defaultHost: string): ClusterNode[] {
  return reply.split(/\r?\n/).flatMap((line) => {
    const [id = '', address = '', flagList = '', , , , epoch, , ...slots] = line.trim().split(' ');
    if (epoch === undefined) return [];
    const flags = flagList.split(',');
    // The address is ip:port@bus-port[,hostname]. A certificate usually has only the host name.
    const [, ip, port, hostname] =
      /^([^@]*):(\d+)(?:@\d+)?(?:,([^,=]*)(?:,|$))?/.exec(address) ?? [];
    return {
      id,
      host: hostname || ip || defaultHost,
      port: Number(port ?? 0),
      isConnected: flags.includes('myself'),
      epoch: Number(epoch),
      slots: flags.includes('master') ? slots.join(' ') : '',
    };
  });
}

/** Omits primaries without slots. */
export function primariesOf(reply: string, defaultHost: string): ClusterNode[] {
  return nodesOf(reply, defaultHost).filter(({ slots }) => slots !== '');
}
