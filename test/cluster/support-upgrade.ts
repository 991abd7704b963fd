/**
 * Builds an earlier release from the git history, and upgrades its cluster host by host while a guest and a
 * job are running.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isAlive } from '../../cli/lab/proc.ts';
import { known_levels } from '../../src/config/levels.ts';
import {
  type CleanUp,
  cli,
  cliOk,
  findAgent,
  keeperPid,
  type Lab,
  sameState,
  statusOf,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from './support.ts';
import { addGuest, countedOn, countOnConsole, guestProcesses } from './support-guest.ts';
import { inSync } from './support-mirror.ts';

export const level_3_release = '8481dcb';
export const level_4_release = '75c3c8e6';
export const level_5_release = '55cde38b';
export const level_5_version = '0.2.0';

/**
 * These change with every release, and the checkout may have the same feature level. A test that needs an
 * older level, or the behaviour of a certain release, must name that release instead.
 */
export const latest_release = '175f6674';
export const latest_version = '0.3.0';
export const latest_level = 6;

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const timeout = 120_000;

export interface ReleasedLab {
  readonly lab: Lab;
  /** The directory from which its hosts run the release. */
  readonly installation: string;
}

/**
 * Returns the directory of the cache that has the built release. The first call builds it with the libraries
 * of its own lock file, because hosts that are upgraded one by one run both versions of them together.
 */
function cachedRelease(commit: string): string {
  const cache = process.env.SKEIN_TEST_CACHE || join(tmpdir(), 'skein-test-cache');
  // Resolve the name to a hash, because a name such as `main` later refers to other commits.
  const id = execFileSync('git', ['rev-parse', '--verify', `${commit}^{commit}`], {
    cwd: checkout,
    encoding: 'utf8',
    timeout,
  }).trim();
  const target = join(cache, `release-${id.slice(0, 12)}`);
  if (existsSync(target)) return target;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(`${target}-`);
  try {
    execFileSync('git', ['archive', '-o', join(work, 'release.tar'), id], { cwd: checkout, timeout });
    execFileSync('tar', ['-xf', 'release.tar'], { cwd: work, timeout });
    const options = ['--ignore-scripts', '--include=dev', '--include=optional', '--prefer-offline'];
    execFileSync('npm', ['ci', '--prefix', work, '--no-audit', ...options], {
      cwd: work,
      stdio: 'pipe',
      timeout: 5 * timeout,
    });
    execFileSync(process.execPath, ['scripts/build.mjs'], { cwd: work, timeout });
    unlinkSync(join(work, 'release.tar'));
    renameSync(work, target);
  } catch (error) {
    // Another test may have built the same release meanwhile.
    if (!existsSync(target)) throw error;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return target;
}

/** Fills an empty directory with the source and the build of a release. The caller may change them. */
export function buildRelease(installation: string, commit: string): void {
  const release = cachedRelease(commit);
  const libraries = join(release, 'node_modules');
  cpSync(release, installation, {
    recursive: true,
    verbatimSymlinks: true,
    filter: (path) => path !== libraries,
  });
  symlinkSync(libraries, join(installation, 'node_modules'));
}

function copyCheckout(installation: string): void {
  for (const part of ['bin', 'dist', 'package.json'])
    cpSync(join(checkout, part), join(installation, part), { recursive: true });
  symlinkSync(join(checkout, 'node_modules'), join(installation, 'node_modules'));
}

/**
 * Starts a lab that runs a release.
 * @param commit The release's commit, or null for a copy of this checkout.
 */
export async function withReleasedLab(t: CleanUp, commit: string | null): Promise<ReleasedLab> {
  const installation = mkdtempSync(join(tmpdir(), 'skt-'));
  try {
    if (commit === null) copyCheckout(installation);
    else buildRelease(installation, commit);
    const daemon = [join(installation, 'bin', 'skeind')];
    return { lab: await withLab(t, { hypervisor: 'kvm', lease: 'default', daemon }), installation };
  } finally {
    // Hooks run in the order of their registration, and the lab must be down first.
    t.after(async () => rmSync(installation, { recursive: true, force: true }));
  }
}

/**
 * Installs this checkout's build over the release. An agent keeps running the release until it is restarted.
 */
export function installCheckout(installation: string): void {
  cpSync(join(checkout, 'dist'), join(installation, 'dist'), { recursive: true });
  // The link is replaced in one step, because the agents of the release may load a library at any time.
  const link = join(installation, 'node_modules');
  symlinkSync(join(checkout, 'node_modules'), `${link}.new`);
  renameSync(`${link}.new`, link);
}

/** @param onExit is called as soon as the former agent has ended */
export async function restartAgent(lab: Lab, name: string, onExit?: () => void): Promise<void> {
  const old_agent = findAgent(lab, name) ?? assert.fail(`${name} has no agent`);
  process.kill(keeperPid(lab, name), 'SIGHUP');
  await waitUntil(() => !isAlive(old_agent), `the old agent of ${name} to end`);
  onExit?.();
  await waitUntil(async () => (await statusOf(lab, name))?.lease_valid, `the new agent of ${name}`);
}

export async function raiseLevel(lab: Lab): Promise<void> {
  const upgrade = ['cluster', 'upgrade', '--to', `${known_levels.newest}`];
  await waitUntil(async () => (await cli(lab, 'n1', upgrade)).code === 0, 'the new feature level');
}

/**
 * Adds guests and other objects, upgrades to this checkout and its newest feature level, and asserts that all
 * is intact.
 */
export async function assertUpgrades({ lab, installation }: ReleasedLab): Promise<void> {
  const ok = (line: string) => cliOk(lab, 'n1', line.split(' '), { timeout_ms: 2 * timeout });
  await ok('network add --network 10.9.0.0/24 --gateway 10.9.0.1 lan');
  await ok('group add spare');
  await ok('tag add cluster kept');
  await addGuest(lab, 'n1', 'db1', 'n1', { start: false });
  await addGuest(lab, 'n1', 'web1', 'n2:n3', { template: 'mirror' });
  await countOnConsole(lab, 'n1', 'web1', 2, 2 * timeout);
  const configuration = async () => [
    await ok('instance list -o name,uuid,pnode,admin_state,disk.uuids,disk.sizes,nic.macs,be/maxmem'),
    await ok('network list -o name,uuid,network,gateway'),
    await ok('group list -o name,uuid'),
    await ok('tag list cluster'),
  ];
  const before = await configuration();
  const [guest] = guestProcesses(lab, 'web1');

  const [job = 0] = await submit(lab, 'n1', [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 20 }] }]);
  installCheckout(installation);
  for (const name of ['n2', 'n1', 'n3']) {
    await restartAgent(lab, name);
    await ok(`tag add node ${name} upgraded`);
  }
  assert.equal((await waitForJob(lab, 'n1', job)).status, 'success');
  await sameState(lab);
  assert.deepEqual(await configuration(), before);
  assert.equal(guestProcesses(lab, 'web1')[0]?.pid, guest?.pid);

  await raiseLevel(lab);
  // The guest still has the virtual hardware of the release, so it migrates without a reboot.
  await inSync(lab, 'n1');
  await ok('instance migrate -f web1');
  await waitUntil(
    () => countedOn(lab, 'n3', 'web1') > 0,
    'the guest to count on n3 without having booted there',
  );
}
