// A Kubernetes cluster for the scenarios: the real control plane, and stand-ins for the scheduler,
// the kubelet, DNS and kube-proxy. Run it only inside the namespaces that test.sh creates.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Network } from './network.mjs';
import { Pod, portOf } from './pod.mjs';
import { apiClient, POLL_MS, repository } from './support.mjs';

export const ZONES = ['a', 'b', 'c'];

export class Cluster {
  network = new Network();
  /** The pods that exist, by name. */
  pods = new Map();
  /** Every pod that has existed. */
  history = [];
  #services = new Map();
  #isStopping = false;

  /** `fail` receives the errors of background work. */
  constructor(directory, fail) {
    this.directory = directory;
    this.fail = fail;
  }

  async start() {
    const script = join(repository, 'deploy/helm/test/control-plane.sh');
    const child = spawn(script, [this.directory], { stdio: ['pipe', 'pipe', 'inherit'] });
    child.on('exit', () => this.fail(new Error('the control plane has exited')));
    await once(child.stdout, 'data');
    this.api = apiClient(this.directory);
    await this.network.start();
    for (const zone of ZONES) {
      const metadata = { name: `node-${zone}`, labels: { 'topology.kubernetes.io/zone': zone } };
      await this.api('POST', '/api/v1/nodes', { metadata });
    }
    this.#reconcileForever().catch(this.fail);
  }

  /** Kills the containers, so that runc deletes their cgroups. */
  async stop() {
    this.#isStopping = true;
    await Promise.allSettled([...this.pods.values()].map((pod) => pod.terminate(0)));
  }

  /** The addresses behind one port of a service. */
  endpoints(serviceName, port) {
    const { spec } = this.#services.get(serviceName);
    const { targetPort } = spec.ports.find((one) => one.port === port);
    return this.#selected(spec).map(({ sandbox, manifest }) => {
      return { host: sandbox.ip, port: portOf(manifest.spec.containers[0], targetPort) };
    });
  }

  publishDns() {
    const records = [...this.#services].flatMap(([name, { spec }]) => {
      if (spec.clusterIP !== 'None') return [[spec.clusterIP, `${name}.default.svc.cluster.local`]];
      const pods = this.#selected(spec).filter(({ manifest }) => manifest.spec.subdomain === name);
      return pods.map(({ sandbox, hostName }) => [sandbox.ip, hostName]);
    });
    this.network.publish(records);
  }

  #selected({ selector, publishNotReadyAddresses }) {
    return [...this.pods.values()].filter(
      ({ manifest, sandbox, isReady, isTerminating }) =>
        sandbox !== undefined &&
        (publishNotReadyAddresses || (isReady && !isTerminating)) &&
        Object.entries(selector).every(([key, value]) => manifest.metadata.labels?.[key] === value),
    );
  }

  async #reconcileForever() {
    for (; !this.#isStopping; await sleep(POLL_MS)) {
      const { items: pods } = await this.api('GET', 'pods');
      for (const service of (await this.api('GET', 'services')).items) await this.#serve(service);
      for (const manifest of pods) await this.#reconcile(manifest);
      for (const [name, pod] of this.pods) {
        // The API server deletes a finished pod at once, without a termination.
        const isGone = !pods.some(({ metadata }) => metadata.uid === pod.manifest.metadata.uid);
        if (isGone && !pod.isTerminating) await pod.terminate(0);
        if (isGone) this.pods.delete(name);
      }
      this.publishDns();
    }
  }

  async #serve(service) {
    const { metadata, spec } = service;
    if (spec.selector === undefined || this.#services.has(metadata.name)) return;
    this.#services.set(metadata.name, service);
    if (spec.clusterIP === 'None') return;
    for (const { port } of spec.ports) {
      await this.network.proxy(spec.clusterIP, port, () => this.endpoints(metadata.name, port));
    }
  }

  async #reconcile(manifest) {
    const { name, uid, labels, deletionTimestamp, deletionGracePeriodSeconds } = manifest.metadata;
    const pod = this.pods.get(name);
    if (this.#isStopping || (pod && pod.manifest.metadata.uid !== uid)) return;
    if (pod === undefined && !deletionTimestamp) {
      const ordinal = labels?.['apps.kubernetes.io/pod-index'] ?? 0;
      manifest.spec.nodeName = `node-${ZONES[ordinal % ZONES.length]}`;
      const binding = { metadata: { name }, target: { name: manifest.spec.nodeName } };
      await this.api('POST', `pods/${name}/binding`, binding);
      this.pods.set(name, new Pod(this, manifest));
      this.history.push(this.pods.get(name));
    } else if (pod !== undefined && deletionTimestamp && !pod.isTerminating) {
      const options = { gracePeriodSeconds: 0, preconditions: { uid } };
      pod
        .terminate(deletionGracePeriodSeconds)
        .then(() => this.api('DELETE', `pods/${name}`, options))
        .catch(this.fail);
    }
  }
}
