/** A Kubernetes control plane without a kubelet, in its own network namespace. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { repository } from './example-cluster.js';

type Variables = Readonly<Record<string, string>>;

export class ControlPlane {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'cashe-helm-'));
  readonly ready: Promise<void>;
  readonly #child: ChildProcess;

  constructor() {
    const script = join(repository, 'deploy/helm/test/control-plane.sh');
    const child = spawn('unshare', ['--map-root-user', '--net', script, this.directory], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#child = child;
    this.ready = new Promise((resolve, reject) => {
      child.stdout.once('data', () => resolve());
      child.once('error', reject).once('exit', () => reject(new Error('no control plane')));
    });
    // Only the tests that need the control plane report its failure.
    this.ready.catch(() => undefined);
  }

  /** Runs a command inside the namespace. Rejects with its standard error if it fails. */
  async run(command: readonly string[], variables: Variables = {}): Promise<string> {
    await this.ready;
    const enter = [`--target=${this.#child.pid}`, '--user', '--net', '--preserve-credentials'];
    const env = {
      ...process.env,
      KUBECONFIG: join(this.directory, 'kubeconfig'),
      KUBECACHEDIR: join(this.directory, 'kubectl'),
      ...variables,
    };
    return (await promisify(execFile)('nsenter', [...enter, ...command], { env })).stdout;
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.run(['kubectl', ...args]);
  }

  /** Writes files to a new directory, and returns the directory. */
  write(files: Variables): string {
    const directory = mkdtempSync(join(this.directory, 'files-'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    return directory;
  }

  /** The variables with which the chart's scripts act as a service account, or else as an admin. */
  async credentials(serviceAccount?: string): Promise<Variables> {
    await this.ready;
    const read = (name: string): string => readFileSync(join(this.directory, name), 'utf8');
    const token = serviceAccount
      ? await this.kubectl('create', 'token', serviceAccount)
      : read('token');
    const files = { token, namespace: 'default', 'ca.crt': read('apiserver.crt') };
    return {
      SERVICE_ACCOUNT_DIRECTORY: this.write(files),
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: '6443',
    };
  }

  async stop(): Promise<void> {
    await this.ready.catch(() => undefined);
    if (this.#child.pid !== undefined && this.#child.exitCode === null) {
      this.#child.stdin?.end();
      await once(this.#child, 'exit');
    }
    rmSync(this.directory, { recursive: true, force: true });
  }
}
