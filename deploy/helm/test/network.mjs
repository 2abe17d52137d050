// The pod network: a bridge, a network namespace per pod, TCP proxies in place of services, and a
// hosts file per pod in place of DNS.
import { once } from 'node:events';
import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { run } from './support.mjs';

export const API_ADDRESS = '10.96.0.1';
const GATEWAY = '10.244.0.1';
/** A hosts file is overwritten in place at this size, so that a reader never finds it empty. */
const HOSTS_BYTES = 4_096;

export class Network {
  /** While true, the published names keep their addresses, and new names do not appear. */
  isDnsFrozen = false;
  #records = '';
  #lastHost = 1;
  #sandboxes = new Set();

  async start() {
    await run('ip', 'link', 'add', 'pods', 'address', '02:00:00:00:00:01', 'type', 'bridge');
    await run('ip', 'address', 'add', `${GATEWAY}/24`, 'dev', 'pods');
    await run('ip', 'link', 'set', 'pods', 'up');
    await this.proxy(API_ADDRESS, 443, () => [{ host: '127.0.0.1', port: 6443 }]);
  }

  /** Forwards each connection to the next of the current `targets()`. */
  async proxy(address, port, targets) {
    if (address !== '127.0.0.1') await run('ip', 'address', 'replace', address, 'dev', 'lo');
    let connections = 0;
    const server = createServer({ noDelay: true }, (client) => {
      const all = targets();
      const target = all[connections++ % all.length];
      if (target === undefined) return client.destroy();
      const upstream = connect({ ...target, noDelay: true });
      client.on('error', () => upstream.destroy()).pipe(upstream);
      upstream.on('error', () => client.destroy()).pipe(client);
    });
    await once(server.listen(port, address), 'listening');
  }

  /** Creates a network namespace with an address that no earlier pod had. */
  async attach(directory, hostName) {
    const host = ++this.#lastHost;
    const [ip, link] = [`10.244.0.${host}`, `pod${host}`];
    const [namespace, hostsFile] = [join(directory, 'net'), join(directory, 'hosts')];
    const sandbox = { ip, link, namespace, hostsFile, hostName };
    for (const file of [namespace, hostsFile]) writeFileSync(file, '');
    const script = `
      unshare --net="$1" true
      ip link add ${link} up master pods type veth peer name eth0 netns "$1"
      printf '%s\\n' 'link set lo up' 'address add ${ip}/24 dev eth0' 'link set eth0 up' \\
        'route add default via ${GATEWAY}' | nsenter --net="$1" ip -batch -`;
    await run('sh', '-ec', script, 'sh', namespace);
    this.#sandboxes.add(sandbox);
    this.#writeHosts(sandbox);
    return sandbox;
  }

  async detach(sandbox) {
    this.#sandboxes.delete(sandbox);
    await run('ip', 'link', 'delete', sandbox.link);
    await run('umount', sandbox.namespace);
  }

  /** `records` are pairs of an address and a name. */
  publish(records) {
    const text = records.map((record) => `${record.join(' ')}\n`).join('');
    if (this.isDnsFrozen || text === this.#records) return;
    this.#records = text;
    for (const sandbox of this.#sandboxes) this.#writeHosts(sandbox);
  }

  /** As in Kubernetes, a pod resolves its own name without DNS. */
  #writeHosts({ ip, hostName, hostsFile }) {
    const others = this.#records.split('\n').filter((line) => !line.endsWith(` ${hostName}`));
    const text = `127.0.0.1 localhost\n${ip} ${hostName}\n${others.join('\n')}`;
    const file = openSync(hostsFile, 'r+');
    writeSync(file, text.padEnd(HOSTS_BYTES, '\n'), 0);
    closeSync(file);
  }
}
