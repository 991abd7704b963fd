/**
 * A small real Ceph cluster for tests: one monitor, one manager and one OSD on files, with the pool `rbd`.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { type CleanUp, waitUntil } from '../../cluster/support.ts';

export interface Ceph {
  /** Runs a program as Ceph's administrator, in Ceph's network namespace, and resolves to its output. */
  run(...argv: readonly string[]): Promise<string>;
  /** Returns the time at which each address's entry in Ceph's blocklist expires. */
  blocklist(): Promise<Readonly<Record<string, string>>>;
  /** Stops or continues one of its daemons. */
  signal(daemon: 'mon' | 'osd', signal: 'SIGSTOP' | 'SIGCONT'): void;
}

/** A user that has only the rights that docs/guide/ceph.md asks for. */
export const ceph_user = 'skein';
const config_dir = '/etc/ceph';
const isolated_variable = 'SKEIN_TEST_OWN_CEPH';

/** Why Ceph cannot run on this machine; false if it can. */
export async function whyNoCeph(): Promise<string | false> {
  if (process.getuid?.() !== 0) return 'needs root';
  for (const program of ['ceph-mon', 'ceph-mgr', 'ceph-osd', 'rbd', 'qemu-nbd'])
    if ((await findProgram(program)) === null)
      return `needs ${program}: apt-get install ceph-mon ceph-mgr ceph-osd ceph-common qemu-utils qemu-block-extra`;
  return false;
}

/**
 * Runs this program again with an empty /etc/ceph and a network of its own, so that it cannot reach or change
 * a real Ceph cluster. It returns only in that second process.
 */
export async function isolateFromRealCeph(): Promise<void> {
  if (process.env[isolated_variable] !== undefined) return;
  const setup = `mount -t tmpfs tmpfs ${config_dir} && ip link set lo up && exec "$@"`;
  const own = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const child = spawn('unshare', ['--mount', '--net', '/bin/sh', '-c', setup, 'sh', ...own], {
    stdio: 'inherit',
    env: { ...process.env, [isolated_variable]: '1' },
  });
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => child.kill(name));
  const [code] = await once(child, 'exit');
  process.exit(code ?? 1);
}

function configuration(dir: string, address: string, fsid: string): string {
  return `[global]
fsid = ${fsid}
mon host = [v2:${address}:3300,v1:${address}:6789]
osd pool default size = 1
osd pool default pg autoscale mode = off
mon allow pool size one = true
osd crush chooseleaf type = 0
run dir = ${dir}
crash dir = ${dir}
admin socket =
log file =
mon cluster log file =
[mon]
mon data = ${dir}/mon
mon data avail crit = 0
mgr initial modules = iostat
auth allow insecure global id reclaim = false
[mgr]
mgr data = ${dir}/mgr
keyring = ${dir}/all.keyring
public addr = ${address}
[osd]
osd data = ${dir}/osd
public addr = ${address}
cluster addr = ${address}
bluestore block create = true
bluestore block size = ${8 * 2 ** 30}
bluestore cache autotune = false
bluestore cache size = ${64 << 20}
osd op num shards = 1
# Read leases outlast a test's stop of the OSD. An expired one may block a placement group with one replica.
osd pool default read lease ratio = 30
`;
}

type Run = Ceph['run'];

async function makeKeys(run: Run, dir: string): Promise<void> {
  const all = join(dir, 'all.keyring');
  const caps = (mon: string, osd: string) => ['--cap', 'mon', mon, '--cap', 'osd', osd];
  await run('ceph-authtool', '--create-keyring', all);
  for (const [name, file, rights] of [
    ['mon.', join(dir, 'mon.keyring'), ['--cap', 'mon', 'allow *']],
    ['mgr.a', join(dir, 'mgr.keyring'), caps('allow profile mgr', 'allow *')],
    ['client.admin', '', [...caps('allow *', 'allow *'), '--cap', 'mgr', 'allow *']],
    [`client.${ceph_user}`, '', caps('profile rbd', 'profile rbd')],
  ] as const) {
    const keyring = file || join(config_dir, `ceph.${name}.keyring`);
    await run('ceph-authtool', '--create-keyring', keyring, '--gen-key', '--name', name, ...rights);
    await run('ceph-authtool', all, '--import-keyring', keyring);
  }
}

/**
 * Call {@link isolateFromRealCeph} first.
 * @param namespace the network namespace that has `address`; null: this process's own
 */
export async function withCeph(
  t: CleanUp,
  address = '127.0.0.1',
  namespace: string | null = null,
): Promise<Ceph> {
  if (process.env[isolated_variable] === undefined)
    throw new Error(`this would overwrite the real ${config_dir}`);
  const dir = fs.mkdtempSync('/var/tmp/skein-ceph-');
  const inside = namespace === null ? [] : ['nsenter', `--net=/run/netns/${namespace}`];
  const daemons = new Map<string, ChildProcess>();
  t.after(async () => {
    for (const child of daemons.values()) if (child.kill('SIGKILL')) await once(child, 'exit');
    fs.rmSync(dir, { recursive: true, force: true });
  });
  const run: Run = async (...argv) =>
    (await promisify(execFile)('env', [...inside, ...argv], { timeout: 180_000, maxBuffer: 1 << 26 })).stdout;
  const start = (daemon: string, id: string): void => {
    const argv = ['--pdeathsig', 'KILL', ...inside, `ceph-${daemon}`, '--foreground', '--id', id];
    daemons.set(daemon, spawn('setpriv', argv, { stdio: 'ignore' }));
  };

  const [fsid, osd] = [randomUUID(), randomUUID()];
  for (const name of ['mon', 'mgr', 'osd']) fs.mkdirSync(join(dir, name));
  fs.writeFileSync(join(config_dir, 'ceph.conf'), configuration(dir, address, fsid));
  await makeKeys(run, dir);
  const monmap = join(dir, 'monmap');
  await run(
    'monmaptool',
    '--create',
    '--addv',
    'a',
    `[v2:${address}:3300,v1:${address}:6789]`,
    '--fsid',
    fsid,
    monmap,
  );
  await run('ceph-mon', '--mkfs', '--id', 'a', '--monmap', monmap, '--keyring', join(dir, 'all.keyring'));
  start('mon', 'a');
  await run('ceph', 'osd', 'new', osd);
  start('mgr', 'a');
  await run(
    'ceph',
    'auth',
    'get-or-create',
    'osd.0',
    'mon',
    'allow profile osd',
    'mgr',
    'allow profile osd',
    'osd',
    'allow *',
    '-o',
    join(dir, 'osd/keyring'),
  );
  await run('ceph-osd', '--mkfs', '--id', '0', '--osd-uuid', osd);
  start('osd', '0');
  await run('ceph', 'osd', 'pool', 'create', 'rbd', '8');
  await run('rbd', 'pool', 'init', 'rbd');
  const hasSpace = async () =>
    /"name":"rbd"[^}]*"max_avail":[1-9]/.test(await run('ceph', 'df', '--format', 'json'));
  await waitUntil(hasSpace, 'Ceph to report the space of its pool', 180_000, 1_000);
  return {
    run,
    blocklist: async () => JSON.parse(await run('ceph', 'osd', 'dump', '--format', 'json')).blocklist,
    signal: (daemon, signal) => void daemons.get(daemon)?.kill(signal),
  };
}
