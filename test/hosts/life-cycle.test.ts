/**
 * The ordinary events of a cluster's first year, on three systemd hosts with the Debian package:
 * `apt upgrade`, both ways of switching off, new addresses, and a power cut just after a reboot. Linux guests
 * on `mirror` lose no record. The cluster begins with release 0.2.0, so that the upgrade has a feature level
 * to raise. test/long/apt-upgrade.ts begins with the latest release.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { known_levels } from '../../src/config/levels.ts';
import { version } from '../../src/node/base/host/version.ts';
import { whyNoRelease } from '../cluster/support-old-keeper.ts';
import { level_5_release, level_5_version } from '../cluster/support-upgrade.ts';
import {
  addRepositoryScript,
  buildReleasedPackage,
  buildRepository,
  dependenciesOf,
} from './support/apt-repository.ts';
import { ConsoleHistory } from './support/console-history.ts';
import { CountingGuest, makeGuestImage } from './support/counting-guest.ts';
import { containerSkipReason, debianRoot, until } from './support/systemd-container.ts';
import { SystemdHost, startSwitch } from './support/systemd-hosts.ts';

interface Site {
  readonly hosts: readonly [SystemdHost, SystemdHost, SystemdHost];
  readonly guests: readonly [CountingGuest, CountingGuest];
  /** The file names of the two packages in /share. */
  readonly packages: { readonly old: string; readonly new: string };
}

/**
 * This is shorter than every timeout of a shutdown, so the test fails if a host hangs until such a timeout.
 */
const poweroff_timeout_ms = 100_000;

async function createSite(t: TestContext): Promise<Site> {
  const share = mkdtempSync(join(tmpdir(), 'skein-life-'));
  const cleanups: (() => unknown)[] = [() => rmSync(share, { recursive: true, force: true })];
  t.after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });
  const packages = {
    old: buildReleasedPackage(share, level_5_release),
    new: buildRepository(share),
  };
  makeGuestImage(join(share, 'guest.img'));
  const root = await debianRoot('bookworm', dependenciesOf(join(share, packages.new)));

  const lan = await startSwitch();
  cleanups.push(lan.close);
  function host(number: number): SystemdHost {
    const made = new SystemdHost(`192.0.2.1${number}`, { name: `host${number}`, root, share, switch: lan });
    cleanups.push(() => made.remove());
    return made;
  }
  const hosts = [host(1), host(2), host(3)] as const;
  function guest(name: string): CountingGuest {
    const history = new ConsoleHistory(name, hosts);
    cleanups.push(() => history.close());
    return new CountingGuest(name, history);
  }
  return { hosts, guests: [guest('web'), guest('db')], packages };
}

const install = (host: SystemdHost, deb: string): Promise<string> =>
  host.sh(`apt-get install --yes --no-install-recommends /share/${deb} 2>&1`);

const aptUpgrade = (host: SystemdHost): Promise<string> =>
  host.sh(`${addRepositoryScript()}apt upgrade --yes`);

const column = async (host: SystemdHost, noun: string, field: string): Promise<readonly string[]> =>
  (await host.sh(`skein ${noun} list --no-headers -o ${field}`)).split('\n').map((line) => line.trim());

const allAre = (host: SystemdHost, noun: string, field: string, value: string): Promise<unknown> =>
  until(
    `${field} of every ${noun} to be "${value}"`,
    async () => assert.deepEqual([...new Set(await column(host, noun, field))], [value]),
    180_000,
  );

/**
 * Asserts that every guest writes and could fail over, and has had exactly these events since the last call.
 */
async function recovers({ hosts: [host], guests }: Site, events: readonly string[]): Promise<void> {
  await Promise.all(guests.map((guest) => guest.writes()));
  await allAre(host, 'node', 'condition', 'member');
  await allAre(host, 'node', 'drained', 'N');
  await allAre(host, 'instance', 'mirror', 'in sync');
  for (const guest of guests) assert.deepEqual(guest.takeEvents(), events, guest.name);
}

/** systemd may end the command before it has returned. */
const ask = (host: SystemdHost, action: 'poweroff' | 'reboot'): Promise<unknown> =>
  host.sh(`systemctl ${action}`).catch(() => undefined);

async function powerOff(host: SystemdHost): Promise<void> {
  await ask(host, 'poweroff');
  await host.poweredOff(poweroff_timeout_ms);
}

const bootAll = ({ hosts }: Site): Promise<unknown> => Promise.all(hosts.map((host) => host.boot()));

async function createCluster(site: Site): Promise<void> {
  const [host1, ...others] = site.hosts;
  await bootAll(site);
  await Promise.all(site.hosts.map((host) => install(host, site.packages.old)));
  await host1.sh(
    `skein cluster init --primary-ip ${host1.address} --enabled-disk-templates mirror,file prod`,
  );
  for (const host of others) await host.sh(/skein join \S+/.exec(await host1.sh('skein node add 2>&1'))![0]);
  await allAre(host1, 'node', 'voter', 'Y');
  const common = '-t mirror -s 1g -O os-image=/share/guest.img -B memory=128m';
  await host1.sh(`skein instance add ${common} -n host2:host3 web`);
  await host1.sh(`skein instance add ${common} -n host3:host1 db`);
  await recovers(site, ['up']);
}

async function upgrade(site: Site): Promise<void> {
  const [host1, host2, host3] = site.hosts;
  const keepers = () =>
    Promise.all(site.hosts.map((host) => host.sh('systemctl show --property MainPID skeind')));
  const before = await keepers();
  for (const host of [host1, host2]) await aptUpgrade(host);
  await until('the versions to be listed', async () => {
    const versions = (await column(host1, 'node', 'version')).map((one) => one.replace(/(?<=-dev)\.\d+/, ''));
    assert.deepEqual(versions, [version, version, level_5_version]);
  });
  await assert.rejects(
    host1.sh('skein cluster upgrade'),
    new RegExp(`too old for feature level \\d+: host3 \\(version ${level_5_version.replaceAll('.', '\\.')}`),
  );
  // The repository also has the previous version, so a host can be downgraded. As the manual requires, this
  // host runs no guest.
  await host1.sh(`apt install --yes --allow-downgrades skein=${level_5_version}`);
  await until(
    'the previous version',
    async () => (await column(host2, 'node', 'version'))[0] === level_5_version,
  );
  await recovers(site, []);
  await host1.sh('apt upgrade --yes');
  await aptUpgrade(host3);
  await until('the new feature level', () => host1.sh('skein cluster upgrade'));
  assert.match(await host1.sh('skein cluster info'), new RegExp(`Feature level: +${known_levels.newest}`));
  assert.deepEqual(await keepers(), before);
  await recovers(site, []);
}

/**
 * Upgrades all hosts at once. The manual advises against that, but automation does it. For dpkg, reinstalling
 * the same version is an ordinary upgrade.
 */
async function upgradeTogether(site: Site): Promise<void> {
  await Promise.all(site.hosts.map((host) => host.sh('apt install --yes --reinstall skein')));
  await recovers(site, []);
}

async function shutDownCluster(site: Site): Promise<void> {
  const command = site.hosts[0].sh('skein cluster shutdown --timeout 5m');
  await Promise.all([command, ...site.hosts.map((host) => host.poweredOff(poweroff_timeout_ms))]);
  await bootAll(site);
  await recovers(site, ['powers off', 'up']);
}

async function powerOffTogether(site: Site): Promise<void> {
  await Promise.all(site.hosts.map(powerOff));
  await bootAll(site);
  await recovers(site, ['powers off', 'up']);
}

async function powerOffInTurn(site: Site): Promise<void> {
  for (const host of site.hosts) await powerOff(host);
  for (const host of site.hosts.toReversed()) await host.boot();
  await recovers(site, ['powers off', 'up']);
}

/** Gives all hosts new addresses, as described in docs/runbooks/change-address.md. */
async function renumber(site: Site): Promise<void> {
  const [host1] = site.hosts;
  await Promise.all(site.hosts.map(powerOff));
  for (const host of site.hosts) host.address = host.address.replace('192.0.2.', '198.51.100.');
  await bootAll(site);
  await until('the host to notice its new address', async () =>
    assert.match(await host1.sh('skein status 2>&1 || :'), /192\.0\.2\.11 is not an address of this host/),
  );
  await Promise.all(
    site.hosts.map((host) => until('its agent', () => host.sh('test -S /run/skein/api.sock'))),
  );
  await host1.sh(
    `skein cluster renumber ${site.hosts.map(({ name, address }) => `${name}=${address}`).join(' ')}`,
  );
  await recovers(site, ['powers off', 'up']);
  assert.deepEqual(
    await column(host1, 'node', 'pip'),
    site.hosts.map(({ address }) => address),
  );
}

async function cutPowerAfterReboot({ hosts, guests }: Site): Promise<void> {
  // The guest must return with its host, instead of being migrated away.
  await hosts[0].sh('skein cluster modify --ha host_shutdown=stop');
  const [guest] = guests;
  const home = await guest.writes();
  const host = hosts.find(({ name }) => name === home)!;
  await ask(host, 'reboot');
  await host.poweredOff(poweroff_timeout_ms);
  await host.boot();
  assert.equal(await guest.writes(), home);
  await allAre(host, 'instance', 'mirror', 'in sync');
  await host.cutPower();
  assert.notEqual(await guest.writes(), home);
  assert.deepEqual(guest.takeEvents(), ['powers off', 'up', 'up']);
  await host.boot();
  await Promise.all(guests.map((each) => each.writes()));
  await allAre(host, 'instance', 'mirror', 'in sync');
}

/** Prints each host's instances, jobs and journal, to help diagnose a failed run. */
async function describeFailure({ hosts }: Site, t: TestContext): Promise<void> {
  const report =
    'skein instance list; skein job list | tail; journalctl --unit skeind --output cat --lines 150';
  for (const host of hosts) t.diagnostic(`${host.name}: ${await host.sh(`set +e; ${report}`).catch(String)}`);
}

const steps: readonly (readonly [string, (site: Site) => Promise<void>])[] = [
  ['a cluster of release 0.2.0 runs two guests', createCluster],
  ['`apt upgrade` keeps the keepers and the guests', upgrade],
  ['an upgrade of all hosts at once restarts no guest', upgradeTogether],
  ['`cluster shutdown` shuts down the guests, and then the hosts', shutDownCluster],
  ['`poweroff` on all hosts together shuts down the guests', powerOffTogether],
  ['`poweroff` on one host after another shuts down the guests', powerOffInTurn],
  ['all hosts get new addresses', renumber],
  ['a guest fails over if its host loses power just after a reboot', cutPowerAfterReboot],
];

test('guests lose no record in the ordinary events of a cluster', {
  skip: containerSkipReason() || whyNoRelease(level_5_release),
  timeout: 2_400_000,
}, async (t) => {
  const site = await createSite(t);
  for (const [title, step] of steps) {
    let has_passed = false;
    await t.test(title, async () => {
      await step(site);
      has_passed = true;
    });
    // Each step needs the cluster as the one before has left it.
    if (!has_passed) return await describeFailure(site, t);
  }
});
