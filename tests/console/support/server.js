// Runs the binary on loopback, and talks to it as an API client and with dig.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

/** Generous, because other tests may be using all cores. */
export const LIMIT = 60_000;
/** Settings under which DNSSEC's steps follow each other within seconds. */
export const QUICK_DNSSEC = { ORDAIN__DNSSEC__MARGIN: '0s', ORDAIN__DNSSEC__PARENT_DS_TTL: '1s' };
export const run = promisify(execFile);

const root = mkdtempSync(join(tmpdir(), 'ordain-console-'));
const children = new Set();
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(root, { recursive: true, force: true, maxRetries: 3 });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

export const newFolder = () => mkdtempSync(join(root, 'data-'));

/** Repeats a check until it no longer throws, and returns its result. */
export async function eventually(check, limit = LIMIT) {
  for (const end = Date.now() + limit; ; await sleep(50)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

export async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

/** Starts a program that ends with this process at the latest. `output()` returns what it has written. */
export function start(program, args, env = {}) {
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
  children.add(child);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  // A test that fails before it stops the program must not keep this process running.
  for (const handle of [child, child.stdout, child.stderr]) handle.unref();
  const exited = once(child, 'exit');
  const stop = () => {
    child.ref();
    child.kill('SIGKILL');
    return exited;
  };
  return { output: () => output, stop };
}

export class Server {
  /** Runs `ordain dev`, and takes the console's address from what it prints. With `dnsHost`, it serves DNS on port 53 there. */
  static async dev(env, dnsHost) {
    const server = new Server(await freePort(), dnsHost ? 53 : await freePort());
    const listen = ['--api', `127.0.0.1:${server.port}`, '--dns', `${dnsHost ?? '127.0.0.1'}:${server.dnsPort}`];
    server.process = start(process.env.ORDAIN_BIN, ['dev', '--data-dir', server.folder, ...listen], env);
    server.console = await eventually(() => {
      const link = /Web console: (\S+)\n/.exec(server.log());
      assert.ok(link, server.log());
      return link[1];
    });
    return server;
  }

  /** Runs `ordain serve` with further settings. With a relay, its pool has that as a second name server. */
  static async serve(settings, relay, port) {
    const server = new Server(port ?? await freePort(), await freePort());
    const at = (port) => ({ host: '127.0.0.1', port });
    const pools = join(server.folder, 'pools.yaml');
    if (relay) {
      relay.target = server.dnsPort;
      writeFileSync(pools, JSON.stringify([{
        name: 'default',
        ns_records: [{ hostname: 'ns1.example.net.', priority: 1 }, { hostname: 'ns2.example.net.', priority: 2 }],
        nameservers: [at(server.dnsPort), at(relay.port)],
        targets: [{ type: 'native', masters: [at(server.dnsPort)], options: at(server.dnsPort) }],
      }]));
    }
    writeFileSync(server.config, `
      api.listen = ["127.0.0.1:${server.port}"]
      api.console = true
      mdns.listen = ["127.0.0.1:${server.dnsPort}"]
      database.url = "sqlite:${server.folder}/ordain.db"
      coordinator.state_path = "${server.folder}/coordinator"
      ${relay ? `pools.file = "${pools}"` : ''}
      ${settings}`);
    server.process = start(process.env.ORDAIN_BIN, ['serve', '--config', server.config]);
    await eventually(async () => assert.equal((await fetch(`${server.url}/healthcheck`)).status, 200, server.log()));
    return server;
  }

  /** A server that is running already, behind the proxy at this URL. */
  static behind(proxy) {
    return Object.assign(new Server(0, 53), { url: new URL(proxy).origin, console: `${proxy}/console/` });
  }

  constructor(port, dnsPort) {
    Object.assign(this, { port, dnsPort, folder: newFolder(), url: `http://127.0.0.1:${port}`, headers: {} });
    this.console = `${this.url}/console/`;
    this.config = join(this.folder, 'ordain.toml');
  }

  log() {
    return this.process.output();
  }

  stop() {
    return this.process?.stop();
  }

  /** Creates a static token. */
  async token(name, project, roles) {
    const args = ['token', 'create', name, '--project', project, '--roles', roles, '--config', this.config];
    return (await run(process.env.ORDAIN_BIN, args)).stdout.trim();
  }

  /** Sends a request that must succeed. A string is sent as a zone file. */
  async api(method, path, body) {
    const isFile = typeof body === 'string';
    const headers = { ...this.headers, 'Content-Type': isFile ? 'text/dns' : 'application/json' };
    const response = await fetch(`${this.url}/v2${path}`, { method, headers, body: isFile ? body : JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  }

  /** Creates a zone with recordsets of the form [relative name, type, …values], and returns its path. */
  async zone(name, recordsets = [], fields = {}) {
    const path = `/zones/${(await this.api('POST', '/zones', { name, email: 'admin@example.org', ...fields })).id}`;
    await this.active(path);
    if (recordsets.length > 0) await this.upsert(path, name, recordsets);
    return path;
  }

  /** Creates a zone whose TTLs are all one second, so that DNSSEC's waiting periods are short. */
  async shortLivedZone(name) {
    return this.importZone(`$ORIGIN ${name}\n$TTL 1\n@ SOA ns admin.example.org. 1 3600 600 86400 1\n@ NS ns.example.net.\nwww A 192.0.2.1\n`);
  }

  async importZone(file, limit) {
    const { id } = await this.api('POST', '/zones/tasks/imports', file);
    const task = await eventually(async () => {
      const task = await this.api('GET', `/zones/tasks/imports/${id}`);
      assert.notEqual(task.status, 'PENDING');
      return task;
    }, limit);
    assert.equal(task.status, 'COMPLETE', task.message);
    await this.active(`/zones/${task.zone_id}`, limit);
    return `/zones/${task.zone_id}`;
  }

  async upsert(path, zone, recordsets) {
    const changes = recordsets.map(([name, type, ...records]) =>
      ({ op: 'upsert', name: name === '@' ? zone : `${name}.${zone}`, type, records }));
    await this.api('POST', `${path}/changesets`, { changes });
    await this.active(path);
  }

  active(path, limit) {
    return eventually(async () => assert.equal((await this.api('GET', path)).status, 'ACTIVE'), limit);
  }

  async dig(name, type, ...options) {
    const { stdout } = await run('dig', ['@127.0.0.1', '-p', this.dnsPort, '+short', '+norecurse', ...options, name, type]);
    return stdout.split('\n').filter(Boolean).sort();
  }

  /** Waits until DNS has exactly these values. */
  resolves(name, type, ...values) {
    return eventually(async () => assert.deepEqual(await this.dig(name, type), values.sort()));
  }
}

/** A name server that can fall silent. It passes queries on to `target`, which `Server.serve` sets. */
export async function startRelay() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const [relay, clients] = [{ port: socket.address().port, target: 0, silent: false }, new Map()];
  socket.unref().on('message', (message, from) => {
    const id = message.readUInt16BE();
    if (relay.silent) return;
    if (from.port !== relay.target) clients.set(id, from.port);
    socket.send(message, from.port === relay.target ? clients.get(id) : relay.target, '127.0.0.1');
  });
  return relay;
}

/** Starts three processes that form a Raft cluster. Each has its own database; only the first is used. */
export async function startCluster(settings, relay) {
  const peers = [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  return Promise.all(peers.map((address, at) => Server.serve(`
    node.host = "node${at + 1}"
    coordinator.kind = "raft"
    coordinator.raft = { listen = "${address}", peers = ${JSON.stringify(peers)}, secret = "the secret of this test" }
    ${settings}`, at === 0 ? relay : undefined)));
}
