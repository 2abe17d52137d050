import { type ChildProcess, spawn } from 'node:child_process';
import type { Project } from './projects.js';

/** Checks the contents of an `http` block and runs nginx with them, in the project's directory. */
export async function startNginx(project: Project, http: string): Promise<ChildProcess> {
  const folders = ['client_body', 'proxy', 'fastcgi', 'scgi', 'uwsgi'];
  const paths = folders.map((name) => `${name}_temp_path ${name};`).join(' ');
  // The default group does not exist on Debian. nginx ignores `user` unless it runs as root.
  const main = 'user root; daemon off; master_process off; pid nginx.pid; events {}';
  project.write('nginx.conf', `${main} http { access_log off; ${paths}\n${http}\n}`);
  const flags = ['-p', project.directory, '-c', project.path('nginx.conf'), '-e', 'stderr'];
  await project.run('nginx', '-t', ...flags);
  return spawn('nginx', flags, { stdio: 'ignore' });
}
