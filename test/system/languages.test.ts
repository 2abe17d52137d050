// Runs one set of scenarios with the TypeScript SDK, the Go module and the Python package, which is
// installed from a wheel. Needs Debian's Go, Python and gRPC packages, and nginx.
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { ClusterProcess, freePorts, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { until } from '../../packages/server/test/support/until.js';
import { CURRENT_PYTHON, clients, Driver, type Output } from './languages/remote.js';
import { buildGo, installWheel } from './support/languages.js';
import { startNginx } from './support/nginx.js';
import { Project } from './support/projects.js';

/** The drivers' only way to a node. */
class Door {
  state: 'open' | 'muted' | 'closed' = 'open';
  readonly #sockets = new Set<Socket>();
  readonly server = createServer({ noDelay: true }, (client) => {
    if (this.state === 'closed') return void client.destroy();
    const node = createConnection(Number(this.node.split(':')[1]), '127.0.0.1').setNoDelay();
    this.#sockets.add(client);
    client.on('error', () => undefined).on('close', () => node.destroy());
    node.on('error', () => undefined).on('close', () => client.destroy());
    client.pipe(node);
    node.on('data', (chunk) => this.state === 'muted' || client.write(chunk));
  });

  constructor(public node: string) {}

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.state = 'closed';
    for (const socket of this.#sockets) socket.destroy();
  }

  open(): void {
    this.state = 'open';
  }
}

const project = new Project();
const doors: Door[] = [];
let cluster: ClusterProcess;
let cashe: Cashe<'string'>;
let drivers: Driver[] = [];

/** The same command in all clients. Its results are objects with a property for each client. */
class Everywhere {
  readonly #outputs: Output[];

  constructor(command: string) {
    this.#outputs = drivers.map((driver) => driver.run(command));
  }

  /** Waits for as many lines as expected, and compares all that have been printed. */
  async prints(...lines: unknown[]): Promise<this> {
    const printed = await Promise.all(this.#outputs.map(({ first }) => first(lines.length)));
    expect(byClient((_, at) => printed[at])).toEqual(byClient(() => lines));
    return this;
  }
}

const byClient = (resultOf: (name: string, at: number) => unknown) =>
  Object.fromEntries(clients.map((name, at) => [name, resultOf(name, at)]));
const run = (command: string) => new Everywhere(command);
const keysOf = (pattern: string) => clients.map((name) => pattern.replace('$', name));
const deleteAll = (pattern: string) => Promise.all(keysOf(pattern).map((key) => cashe.delete(key)));
const admin = { timeoutMs: 120_000 };

/** Reads past the doors, and resolves when each client's key has this value, or none. */
function becomes(pattern: string, value?: string, node = cluster.node(0)): Promise<unknown> {
  const has = async (key: string) => {
    const entry = await cashe.grpc.kv.get({ key }, { endpoint: node.clientAddress });
    return (entry.found ? entry.value.toString() : undefined) === value;
  };
  const keys = keysOf(pattern);
  const poll = async () => (await Promise.all(keys.map(has))).every(Boolean) || undefined;
  return waitUntil(`${pattern} to be ${value}`, admin.timeoutMs, poll);
}

async function startDrivers(): Promise<void> {
  drivers = clients.map((name) => new Driver(name, project));
  await deleteAll('started:$');
  await run('increment started:$').prints('1');
}

const killDrivers = () => Promise.all(drivers.map((driver) => driver.kill()));

beforeAll(async () => {
  async function routeOf({ client }) {
    const door = new Door(client);
    doors.push(door);
    await once(door.server.listen(0, '127.0.0.1'), 'listening');
    return { client: door.address, args: [] };
  }
  await Promise.all([installWheel(project), buildGo(project, 'test/system/languages')]);
  cluster = await ClusterProcess.start({
    routes: { portCount: () => 0, plan: (places) => Promise.all(places.map(routeOf)) },
  });
  project.env['CASHE_URL'] = `cashe://${doors.map(({ address }) => address)}`;
  cashe = await connect({ endpoints: cluster.endpoints, ...admin, connectTimeoutMs: 120_000 });
  await startDrivers();
});

afterEach(() => {
  for (const door of doors) door.open();
});

afterAll(async () => {
  await killDrivers();
  await cashe?.close();
  await cluster?.stop('kill');
  for (const door of doors) door.close();
  for (const { server } of doors) server.close();
  project.remove();
});

it('takes the same URLs', async () => {
  const port = doors[0].address.split(':')[1];
  for (const url of [`:${port}`, `CASHE://localhost:${port}/`, `cashe://${doors[0].address}`]) {
    await run(`connect ${url}`).prints('connected');
  }
  for (const [url, cause] of [
    ['redis://secret@localhost', 'is a Redis URL'],
    ['secret', 'is not a Cashe URL'],
    ['cashes://@localhost', 'has an empty token'],
    ['cashes://secret:@localhost', 'has an empty token'],
    ['cashe://secret@localhost/0', 'has a path or parameters'],
    ['cashe://secret@localhost,localhost:65536', 'has an invalid host or port at position 2'],
    ['cashe://secret@::1', 'has an invalid host or port at position 1'],
    [`cashe://user:secret%21@localhost:${port}`, 'characters that bearer tokens do not allow'],
  ]) {
    await run(`connect ${url}`).prints(expect.stringMatching(`^invalid (?!.*secret).*${cause}`));
  }
});

it('caches a query, unless its key or tag was invalidated meanwhile', async () => {
  const invalidations = [
    () => deleteAll('price:$'),
    () => Promise.all(keysOf('tag:price:$').map((tag) => cashe.grpc.kv.invalidateTag({ tag }))),
    () => undefined,
  ];
  for (const [price, invalidate] of invalidations.entries()) {
    const query = await run('cached price:$').prints('loading');
    await invalidate();
    run(`row ${price}`);
    await query.prints('loading', `${price}`);
  }
  await run('cached price:$').prints('2');
  await invalidations[1]();
  await becomes('price:$', undefined);
});

it('passes one lock from client to client', async () => {
  await using first = await cashe.lock('shared', admin);
  await run('try_lock shared 30').prints('taken');
  let waiting = drivers.map((driver) => ({ driver, output: driver.run('lock shared 30') }));
  await first.release();
  while (waiting.length > 0) {
    const holders = () => waiting.filter(({ output }) => output.lines.length > 0);
    await until(() => holders().length > 0);
    const [{ driver }] = holders();
    await run('try_lock shared 30').prints('taken');
    expect(holders().map(({ output }) => output.lines)).toEqual([['held']]);
    waiting = waiting.filter((one) => one.driver !== driver);
    expect(await driver.run('release shared').first()).toEqual(['released']);
  }
  expect(await cashe.get('shared')).toBeUndefined();
});

it('reports a deleted lock, leadership or registration, and competes again', async () => {
  const lock = await run('try_lock deleted:lock:$ 9').prints('held');
  const election = await run('elect deleted:leader:$ 9 $').prints('elected');
  const registration = await run('register deleted:service:$ 9 here').prints('held');
  expect(await Promise.all(keysOf('deleted:leader:$').map((key) => cashe.elected(key)))).toEqual(
    clients,
  );
  await run('register deleted:service:$ 1 here').prints('taken');
  await Promise.all(['lock', 'leader', 'service'].map((kind) => deleteAll(`deleted:${kind}:$`)));
  await lock.prints('held', 'lost');
  await election.prints('elected', 'deposed', 'elected');
  await registration.prints('held', 'lost');
  await becomes('deleted:service:$', undefined);
});

it('gives up a lock in an outage, and puts a registration back afterwards', async () => {
  const lock = await run('lock outage:lock:$ 4').prints('held');
  const registration = await run('register outage:service:$ 4 here').prints('held');
  run('row 7');
  for (const door of doors) door.close();
  const [attempt, query] = [run('try_lock outage:other:$ 4'), run('cached outage:price:$')];
  await lock.prints('held', 'lost');
  await becomes('outage:service:$', undefined);
  await attempt.prints('outage');
  await query.prints('loading', '7');
  for (const door of doors) door.open();
  await becomes('outage:service:$', 'here');
  await registration.prints('held');
});

it('ends its watches, elections and registrations when it is closed', async () => {
  const watch = await run('watch nothing:').prints('complete');
  await run('elect closed:leader:$ 600 $').prints('elected');
  await run('register closed:service:$ 600 here').prints('held');
  await run('close client').prints('closed');
  await watch.prints('complete', 'ended');
  expect(await cashe.count({ prefix: 'closed:' })).toBe(0);
});

it.each(['killed', 'hung'])('loses and repeats nothing if the leader is %s', async (fault) => {
  const leader = await cluster.leader(admin.timeoutMs);
  const follower = cluster.nodes.find((node) => node !== leader);
  const leadersDoor = doors.find(({ node }) => node === leader.clientAddress);
  await cashe.set(`${fault}:config`, 'before');
  await killDrivers();
  // The clients then begin at the leader.
  for (const door of doors) if (door !== leadersDoor) door.close();
  await startDrivers();
  const watch = await run(`watch ${fault}:config`).prints('before', 'complete');
  const lock = await run(`lock ${fault}:lock:$ 15`).prints('held');
  const election = await run(`elect ${fault}:leader:$ 15 $`).prints('elected');
  const registration = await run(`register ${fault}:service:$ 15 here`).prints('held');
  await cashe.set(`${fault}:unrenewed`, '', { ttlMs: 15_000 });
  for (const door of doors) door.open();

  // The leader commits these writes, but its responses are lost.
  leadersDoor.state = 'muted';
  const increment = run(`increment ${fault}:count:$`);
  await becomes(`${fault}:count:$`, '1', follower);
  const direct = { endpoint: follower.clientAddress };
  await cashe.grpc.kv.set({ key: `${fault}:config`, value: 'meanwhile' }, direct);
  if (fault === 'hung') leader.pause();
  else await leader.kill();

  await increment.prints('1');
  await run(`increment ${fault}:count:$`).prints('2');
  await cashe.set(`${fault}:config`, 'after');
  await watch.prints('before', 'complete', 'meanwhile', 'after');
  const expiry = cashe.grpc.kv.watch({ key: `${fault}:unrenewed`, currentValues: true }, direct);
  for await (const _ of expiry) if ((await cashe.get(`${fault}:unrenewed`)) === undefined) break;
  await run(`try_lock ${fault}:lock:$ 15`).prints('taken');
  await becomes(`${fault}:service:$`, 'here', follower);
  await Promise.all([lock.prints('held'), election.prints('elected'), registration.prints('held')]);

  leadersDoor.close();
  if (fault === 'hung') leader.resume();
  else leader.start();
  await cluster.waitUntilServing();
});

it('leaves a hung node behind nginx, which answers the pings itself', async () => {
  const leader = await cluster.leader(admin.timeoutMs);
  const other = cluster.nodes.find((node) => node !== leader);
  const ports = await freePorts(2);
  const servers = [leader, other].map(
    ({ clientAddress }, at) => `server { listen 127.0.0.1:${ports[at]}; http2 on;
      grpc_read_timeout 1d; location / { grpc_pass grpc://${clientAddress}; } }`,
  );
  const nginx = await startNginx(project, servers.join(''));
  // Like a balancer, it ties each connection to one node.
  const front = new Door(`127.0.0.1:${ports[0]}`);
  const { CASHE_URL } = project.env;
  try {
    await once(front.server.listen(0, '127.0.0.1'), 'listening');
    await cashe.set('proxied:config', 'before');
    await killDrivers();
    project.env['CASHE_URL'] = `cashe://${front.address}`;
    for (const door of doors) door.close();
    await startDrivers();
    const watch = await run('watch proxied:config').prints('before', 'complete');

    front.node = `127.0.0.1:${ports[1]}`;
    leader.pause();
    const direct = { endpoint: other.clientAddress };
    await cashe.grpc.kv.set({ key: 'proxied:config', value: 'after' }, direct);
    await run('increment proxied:count:$').prints('1');
    await watch.prints('before', 'complete', 'after');
  } finally {
    leader.resume();
    project.env['CASHE_URL'] = CASHE_URL;
    nginx.kill('SIGKILL');
    front.close();
    front.server.close();
  }
  await cluster.waitUntilServing();
});

it("tells a forked Python worker why it cannot call, and keeps its parent's lock", async () => {
  const printed = await project.run(CURRENT_PYTHON, join(__dirname, 'languages/fork.py'));
  const error = expect.stringContaining('connect only after the fork');
  expect(printed.split('\n')).toEqual(['1', error, 'not held', error, '2', 'True', '']);
});
