// Checks the Helm chart's values and manifests, and installs it on a real control plane. No pod
// runs here, so the tests run the chart's scripts as processes. deploy/helm/test.sh runs the pods.
import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { chmodSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parse, parseAllDocuments } from 'yaml';
import { ControlPlane } from './support/control-plane.js';
import { casheCommand, repository } from './support/example-cluster.js';

// biome-ignore lint/suspicious/noExplicitAny: the tests read arbitrary fields of manifests.
type Manifest = Record<string, any>;

const TIMEOUT_MS = 180_000;
const chart = join(repository, 'deploy/helm/cashe');
const read = (path: string): string => readFileSync(join(repository, path), 'utf8');
const run = promisify(execFile);
const everyOption = [
  'redis.enabled=true',
  'redis.clusterPort=true',
  'config.cluster.slot_hash=redis',
  'networkPolicy.enabled=true',
  'backup.enabled=true',
  'backup.existingClaim=backups',
  'service.type=LoadBalancer',
  'service.loadBalancerSourceRanges={192.0.2.0/24}',
  'persistence.storageClass=fast',
  'config.cache.capacity=10000000',
];
const existingSecret = ['tls.source=existingSecret', 'tls.existingSecret=mine'];

let plane: ControlPlane;

beforeAll(() => {
  plane = new ControlPlane();
});

afterAll(() => plane.stop(), TIMEOUT_MS);

const flagsOf = (values: readonly string[]): string[] => values.map((one) => `--set=${one}`);

async function render(...values: readonly string[]): Promise<Manifest[]> {
  const { stdout } = await run('helm', ['template', 'cashe', chart, ...flagsOf(values)]);
  return parseAllDocuments(stdout).flatMap((document) => document.toJS() ?? []);
}

function find(manifests: readonly Manifest[], kind: string, name = 'cashe'): Manifest {
  const found = manifests.find((one) => one.kind === kind && one.metadata.name === name);
  if (found === undefined) throw new Error(`there is no ${kind} ${name}`);
  return found;
}

const podOf = (manifests: readonly Manifest[]): Manifest =>
  find(manifests, 'StatefulSet').spec.template;

const slow = (title: string, test: () => Promise<void>): void => it(title, test, TIMEOUT_MS);

describe('the chart', () => {
  slow('passes helm lint and has the version of the release', async () => {
    await run('helm', ['lint', '--strict', chart]);
    const { version } = JSON.parse(read('package.json'));
    const metadata = parse(read('deploy/helm/cashe/Chart.yaml'));
    expect(metadata).toMatchObject({ version, appVersion: version });
  });

  slow('rejects bad values by name', async () => {
    const names = {
      'replcas=3': 'replcas',
      'replicas=-1': '/replicas',
      'probes.readiness.terminationGracePeriodSeconds=5': '/probes/readiness',
      'autoSplit=maybe': '/autoSplit',
      'resources.limits.memory=512m': '/resources/limits/memory',
      'persistence.size=lots': '/persistence/size',
      'redis.enable=true': "'enable'",
      'tls.source=existingSecret': '/tls/existingSecret',
      'tls.clients={Not_A_Name}': '/tls/clients/0',
      'tls.extraIpAddresses={300.1.1.1}': '/tls/extraIpAddresses/0',
      'backup.enabled=true': '/backup/existingClaim',
      'backup.keep=0': '/backup/keep',
      'backup.schedule=daily': '/backup/schedule',
      'config.node.leave_on_exit=true': '/config/node/leave_on_exit',
    };
    const { stderr } = await render(...Object.keys(names)).catch((error) => error);
    expect(Object.values(names).filter((name) => !stderr.includes(name))).toEqual([]);
    await expect(run('helm', ['template', 'x'.repeat(40), chart])).rejects.toThrow(
      'set fullnameOverride',
    );
  });

  slow('restarts pods for a change of config, but not of replicas or autoSplit', async () => {
    const pod = podOf(await render());
    expect(podOf(await render('replicas=9', 'autoSplit=on'))).toEqual(pod);
    expect(podOf(await render('replicas=1'))).toEqual(pod);
    expect(podOf(await render('config.logging.level=debug'))).not.toEqual(pod);
  });

  slow('renders a configuration and flags that a node accepts', async () => {
    for (const values of [everyOption, ['tls.enabled=false', 'replicas=1', 'autoSplit=false']]) {
      const manifests = await render(...values);
      const file = join(plane.write(find(manifests, 'ConfigMap').data), 'cashe.json');
      const args = (podOf(manifests).spec.containers[0].args as string[])
        .filter((arg) => !arg.startsWith('--config='))
        .map((arg) => arg.replace('$(POD_NAME)', 'cashe-0'));
      const checked = await run(process.execPath, [casheCommand, 'config', 'check', file, ...args]);
      expect(checked.stderr).toBe('');
    }
  });

  slow('turns I/O threads on from four CPUs, unless the values decide', async () => {
    const threadsWith = async (...values: string[]): Promise<string[]> =>
      podOf(await render(...values))
        .spec.containers[0].env.filter(({ name }: Manifest) => name === 'CASHE_NODE_IO_THREADS')
        .map(({ value }: Manifest) => value);
    const four = 'resources.requests.cpu=4';
    expect(await threadsWith('resources.requests.cpu=3900m')).toEqual([]);
    expect(await threadsWith(four)).toEqual(['auto']);
    expect(await threadsWith('resources.limits.cpu=4500m')).toEqual(['auto']);
    expect(await threadsWith(four, 'config.node.io_threads=0')).toEqual([]);
  });

  slow('kills a hung node within two minutes, but not one in the longest pause', async () => {
    const [node] = podOf(await render()).spec.containers;
    const { failureThreshold, periodSeconds, terminationGracePeriodSeconds } = node.livenessProbe;
    expect(failureThreshold * periodSeconds + terminationGracePeriodSeconds).toBeLessThan(120);
    expect((failureThreshold - 1) * periodSeconds).toBeGreaterThan(65);
    expect(node.startupProbe.terminationGracePeriodSeconds).toBe(10);
    // Kubernetes rejects the field in a readiness probe.
    expect(node.readinessProbe).not.toHaveProperty('terminationGracePeriodSeconds');
    const patient = podOf(await render('probes.liveness.terminationGracePeriodSeconds=45'));
    expect(patient.spec.containers[0].livenessProbe.terminationGracePeriodSeconds).toBe(45);
  });

  slow('asks cert-manager for every Secret that the pods mount', async () => {
    const manifests = await render('tls.source=certManager', 'replicas=11');
    const volume = podOf(manifests).spec.volumes.find(({ name }: Manifest) => name === 'tls');
    expect(volume.projected.sources).toHaveLength(11);
    for (const { secret } of volume.projected.sources) {
      expect(find(manifests, 'Certificate', secret.name).spec).toMatchObject({
        secretName: secret.name,
        issuerRef: { name: find(manifests, 'Issuer', 'cashe-ca').metadata.name },
      });
    }
    const { uris } = find(manifests, 'Certificate', 'cashe-node-10').spec;
    expect(uris).toEqual(['spiffe://cashe/node/cashe-10']);
    const own = await render('tls.source=certManager', 'tls.certManager.issuerRef.name=vault');
    expect(own.filter(({ kind }) => kind === 'Issuer' || kind === 'Job')).toEqual([]);
    expect(find(own, 'Certificate', 'cashe-admin').spec.issuerRef).toEqual({ name: 'vault' });
  });

  slow("mounts the admin's key in the admin pod, and not in the nodes' pods", async () => {
    const pathsIn = ({ spec }: Manifest): string[] =>
      spec.volumes
        .find(({ name }: Manifest) => name === 'tls')
        .projected.sources.flatMap(({ secret }: Manifest) => secret.items)
        .map(({ path }: Manifest) => path);
    for (const values of [[], existingSecret]) {
      const manifests = await render(...values);
      const admin = find(manifests, 'Deployment', 'cashe-admin').spec.template;
      expect(pathsIn(admin)).toEqual(['ca.crt', 'admin.crt', 'admin.key']);
      const paths = pathsIn(podOf(manifests));
      expect(paths).toContain('cashe-2.key');
      expect(paths.filter((path) => !/^cashe-\d\./.test(path))).toEqual(['ca.crt']);
    }
  });

  slow('monitors the metrics port with the alert rules', async () => {
    const manifests = await render('serviceMonitor.enabled=true', ...existingSecret);
    expect(find(manifests, 'PrometheusRule').spec).toEqual(parse(read('deploy/alerts.yaml')));
    const { selector, endpoints } = find(manifests, 'ServiceMonitor').spec;
    const { metadata, spec } = find(manifests, 'Service', 'cashe-peers');
    expect(metadata.labels).toMatchObject(selector.matchLabels);
    expect(spec.ports.map(({ name }: Manifest) => name)).toContain(endpoints[0].port);
    expect(endpoints[0].tlsConfig.ca.secret).toEqual({ name: 'mine', key: 'ca.crt' });
  });

  slow('admits nobody for an empty list of network peers', async () => {
    const empty = ['--set-json=networkPolicy={"enabled":true,"clients":[],"monitoring":[]}'];
    const only = '--show-only=templates/network-policy.yaml';
    const { stdout } = await run('helm', ['template', 'cashe', chart, only, ...empty]);
    const { ingress } = parse(stdout).spec;
    expect(ingress.map(({ from }: Manifest) => from.length)).toEqual([1, 1]);
  });
});

describe('on a control plane', () => {
  const get = async (...args: string[]): Promise<Manifest> =>
    JSON.parse(await plane.kubectl('get', '--output=json', ...args));

  async function secrets(): Promise<Record<string, Manifest>> {
    const { items } = await get('secrets', '--selector=app.kubernetes.io/name=cashe');
    return Object.fromEntries(items.map(({ metadata, data }: Manifest) => [metadata.name, data]));
  }

  const pemOf = (secret: Manifest | undefined): string => atob(secret?.['tls.crt']);

  async function issue(configMap: Manifest, account?: string, ...flags: string[]): Promise<string> {
    const files = plane.write(configMap.data);
    // In a pod, the scripts are mounted below the image's libraries.
    symlinkSync(join(repository, 'node_modules'), join(files, 'node_modules'));
    const args = ['issue-certificates.mjs', 'certificates.json'].map((name) => join(files, name));
    return plane.run([process.execPath, ...flags, ...args], await plane.credentials(account));
  }

  /** Runs the hook's script with the permissions of its service account, and completes its pod. */
  async function runCertificateJob(): Promise<void> {
    const job = ['job/cashe-certificates', `--timeout=${TIMEOUT_MS}ms`];
    await plane.kubectl('wait', '--for=create', ...job);
    await plane.kubectl('wait', '--for=jsonpath={.status.active}=1', ...job);
    const pending = ['--field-selector=status.phase=Pending', '-l=job-name=cashe-certificates'];
    const [{ metadata, spec }] = (await get('pods', ...pending)).items;
    await issue(await get('configmap', spec.volumes[0].configMap.name), spec.serviceAccountName);
    const status = '--patch={"status":{"phase":"Succeeded"}}';
    await plane.kubectl('patch', 'pod', metadata.name, '--subresource=status', status);
  }

  async function helm(command: string, ...values: string[]): Promise<void> {
    const release = plane.run(['helm', ...command.split(' '), 'cashe', chart, ...flagsOf(values)]);
    await Promise.all([release, runCertificateJob()]);
  }

  slow('installs in a restricted namespace, and creates three pods with claims', async () => {
    await plane.kubectl('label', 'ns/default', 'pod-security.kubernetes.io/enforce=restricted');
    await helm('install', ...everyOption);
    const timeout = `--timeout=${TIMEOUT_MS}ms`;
    await plane.kubectl('wait', '--for=jsonpath={.status.expectedPods}=3', 'pdb/cashe', timeout);
    await plane.kubectl('wait', '--for=jsonpath={.status.replicas}=3', 'sts/cashe', timeout);
    const claims = (await get('pvc')).items.map(({ metadata }: Manifest) => metadata.name);
    expect(claims).toEqual(['data-cashe-0', 'data-cashe-1', 'data-cashe-2']);
  });

  slow('keeps the certificates across an upgrade, and adds a new client', async () => {
    const before = await secrets();
    expect(Object.keys(before)).toHaveLength(12);
    // The name that the manual tells gRPC clients to check.
    for (const node of ['cashe-node-0', 'cashe-node-8']) {
      expect(new X509Certificate(pemOf(before[node])).checkHost('localhost')).toBe('localhost');
    }
    await helm('upgrade --reuse-values', 'replicas=4', 'tls.clients={app,web}');
    const { 'cashe-client-web': added, ...kept } = await secrets();
    expect(kept).toEqual(before);
    expect(new X509Certificate(pemOf(added)).subjectAltName).toBe('URI:spiffe://cashe/client/web');
  });

  slow('reissues only the node certificates for a new name, and openssl accepts them', async () => {
    const before = await secrets();
    const names = ['tls.extraDnsNames={cache.example.com}', 'tls.extraIpAddresses={2001:db8::7}'];
    await issue(find(await render(...names), 'ConfigMap', 'cashe-certificates'));
    const after = await secrets();
    const changed = Object.keys(after).filter((name) => pemOf(after[name]) !== pemOf(before[name]));
    expect(changed).toEqual(Array.from({ length: 9 }, (_, ordinal) => `cashe-node-${ordinal}`));
    const cwd = plane.write({ ca: pemOf(before['cashe-ca']), node: pemOf(after['cashe-node-1']) });
    const checks = '-x509_strict -purpose sslserver -verify_hostname cache.example.com';
    const args = `verify -CAfile ca ${checks} -verify_ip 2001:db8::7 node`.split(' ');
    expect((await run('openssl', args, { cwd })).stdout).toBe('node: OK\n');
  });

  slow('renews old certificates, and does not replace a lost CA', async () => {
    const configMap = find(await render(), 'ConfigMap', 'cashe-certificates');
    const inDays = (days: number): string =>
      `--import=data:text/javascript,Date.now=()=>${Date.now() + days * 86_400_000}`;
    expect(await issue(configMap, undefined, inDays(720))).not.toContain('cashe-admin');
    expect(await issue(configMap, undefined, inDays(740))).toContain('cashe-admin: issued');
    await plane.kubectl('delete', 'secret/cashe-ca');
    await expect(issue(configMap)).rejects.toThrow('the Secret cashe-ca is missing');
  });

  slow('keeps a deleted pod running until the majority can do without it', async () => {
    const overview = (...others: Manifest[]): string => {
      const nodes = [{}, ...others].map((node, at) => {
        return { nodeId: `cashe-${at}`, ready: true, uptimeMs: 9_000, lagEntries: 0, ...node };
      });
      const replicas = nodes.map(({ nodeId, lagEntries }) => ({ nodeId, voter: true, lagEntries }));
      return JSON.stringify({ nodes, shards: [{ group: 0, replicas }] });
    };
    // This stand-in for `cashe top` prints the next line of a file on each call.
    const cashe = '#!/bin/sh\necho >>"$0.calls"\nsed -n "$(wc -l <"$0.calls")p" "$0.lines"';
    const hook = async (pod: string, ...lines: string[]) => {
      const bin = plane.write({ cashe, 'cashe.lines': lines.join('\n'), log: '' });
      chmodSync(join(bin, 'cashe'), 0o755);
      const flags = [`--log=${bin}/log`, '--delay-seconds=0', '--settled-seconds=5'];
      await plane.run([process.execPath, join(chart, 'files/pre-stop.mjs'), ...flags], {
        ...(await plane.credentials('cashe')),
        PATH: `${bin}:${process.env['PATH']}`,
        POD_NAME: pod,
      });
      const calls = readFileSync(join(bin, 'cashe.calls'), 'utf8').length;
      return { calls, log: readFileSync(join(bin, 'log'), 'utf8') };
    };
    const recovery = [{ ready: false }, { uptimeMs: 1_000 }, { lagEntries: 50_000 }, {}];
    expect(await hook('cashe-0', ...recovery.map((node) => overview({}, node)))).toEqual({
      calls: 4,
      log: expect.stringMatching(/^.*needs this node for its majority until cashe-2 .*\n$/),
    });

    // Of two pods that are deleted while all nodes are healthy, only the first may stop.
    const held = '--patch={"metadata":{"finalizers":["example.com/held"]}}';
    for (const pod of ['cashe-2', 'cashe-0']) {
      await plane.kubectl('patch', 'pod', pod, held);
      await plane.kubectl('delete', 'pod', pod, '--wait=false');
    }
    expect(await hook('cashe-2', overview({}, {}))).toEqual({ calls: 1, log: '' });
    const second = await hook('cashe-0', overview({}, {}), overview({}, {}, {}, {}));
    expect(second).toEqual({ calls: 2, log: expect.stringContaining('until cashe-2 ') });
  });

  slow('leaves the cluster in the preStop hook only if the pod was scaled away', async () => {
    // This stand-in for the CLI reports an unfinished removal first, and then a rejection.
    const cashe =
      '#!/bin/sh\n[ -s "$0.calls" ]; again=$?\necho "$@" >>"$0.calls"\nexit $((5 - again))';
    const bin = plane.write({ cashe, 'cashe.calls': '' });
    chmodSync(join(bin, 'cashe'), 0o755);
    const variables = {
      ...(await plane.credentials('cashe')),
      PATH: `${bin}:${process.env['PATH']}`,
      CASHE_ENDPOINT: 'own:3000',
    };
    const flags = ['--service=all:3000', '--delay-seconds=0', '--drain-seconds=600'];
    const command = [process.execPath, join(chart, 'files/pre-stop.mjs'), `--log=${bin}/log`];
    const hook = (pod: string): Promise<string> =>
      plane.run([...command, ...flags], { ...variables, POD_NAME: pod });

    await expect(hook('cashe-4')).rejects.toThrow();
    await expect(hook('other-4')).rejects.toThrow('forbidden');
    await plane.kubectl('scale', 'sts/cashe', '--replicas=0');
    await hook('cashe-2');
    await plane.kubectl('delete', 'sts/cashe');
    await hook('cashe-1');
    const leave = 'leave cashe-4 --replace --endpoint=own:3000 --endpoint=all:3000 --timeout=30000';
    expect(readFileSync(join(bin, 'cashe.calls'), 'utf8')).toBe(`${leave}\n${leave}\n`);
  });

  slow('accepts the manifests of the other variants', async () => {
    const variants = [
      ['tls.enabled=false', 'zone.source=none', 'fullnameOverride=plain'],
      [...existingSecret, 'zone.source=pod', 'fullnameOverride=own', 'podLabels.team=a'],
    ];
    const items = await Promise.all(variants.map((values) => render(...everyOption, ...values)));
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: items.flat() });
    const file = join(plane.write({ list }), 'list');
    const flags = ['--dry-run=server', '--validate=strict', '--warnings-as-errors'];
    const output = await plane.kubectl('create', `--filename=${file}`, ...flags);
    expect(output.match(/^statefulset|^cronjob/gm)).toHaveLength(4);
    expect(output).not.toMatch(/^(clusterrole|job)/m);
  });
});
