/**
 * Three hosts with Debian 13 that have installed this checkout's package, and what can happen to their
 * hardware.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  addRepositoryScript,
  buildReleasedPackage,
  buildRepository,
  dependenciesOf,
} from '../support/apt-repository.ts';
import { debianRoot } from '../support/systemd-container.ts';
import { type Switch, SystemdHost, startSwitch } from '../support/systemd-hosts.ts';

/**
 * The timeout of all waits. Emulated guests on a busy machine are slow, and no wait here is a test of speed.
 */
export const slow_ms = 480_000;

const filler = '/srv/filler';

/** The switch has an address of its own, from which the client connects. */
export async function startNetwork(cleanup: AsyncDisposableStack): Promise<Switch> {
  const lan = await startSwitch();
  cleanup.defer(lan.close);
  const command = ['ip', 'address', 'add', '192.0.2.1/24', 'dev', 'switch'];
  execFileSync('nsenter', ['--target', String(lan.pid), '--net', ...command], { timeout: 30_000 });
  return lan;
}

/**
 * @param release The commit of a release to install instead. The repository has this checkout in any case.
 */
export async function installHosts(
  share: string,
  lan: Switch,
  cleanup: AsyncDisposableStack,
  release?: string,
): Promise<readonly SystemdHost[]> {
  const install =
    release === undefined
      ? `${addRepositoryScript()}apt install --yes skein`
      : `apt install --yes --no-install-recommends /share/${buildReleasedPackage(share, release)}`;
  const dependencies = dependenciesOf(join(share, buildRepository(share)));
  const root = await debianRoot('trixie', [...dependencies, 'ifupdown', 'bridge-utils']);
  const hosts = [1, 2, 3].map((number) => {
    const options = { name: `host${number}`, root, share, switch: lan, disk_gib: 8 };
    return cleanup.adopt(new SystemdHost(`192.0.2.1${number}`, options), (host) => host.remove());
  });
  for (const host of hosts) await host.boot();
  // The cached root tells dpkg not to sync, so a power cut could otherwise undo the installation.
  await Promise.all(hosts.map((host) => host.sh(`${install}; sync --file-system /`)));
  return hosts;
}

export async function reboot(host: SystemdHost): Promise<void> {
  // systemd may end the command before it has returned.
  await host.run(['systemctl', 'reboot']).catch(() => undefined);
  await host.poweredOff(slow_ms);
  await host.boot();
}

/**
 * Runs `systemctl restart networking` with a bridge of ifupdown, which deletes the bridge and creates
 * it again.
 */
export async function restartNetworking(host: SystemdHost): Promise<void> {
  const readBridge = async (): Promise<{ ifindex: number; address: string }> =>
    JSON.parse(await host.run(['ip', '-j', 'link', 'show', 'br0']))[0];
  const before = await readBridge();
  const file = '/etc/network/interfaces.d/br0';
  // Without udev, a new bridge would get another MAC address.
  const options = ['bridge_ports eth0', 'bridge_stp off', 'bridge_fd 0', `bridge_hw ${before.address}`];
  const lines = ['auto br0', 'iface br0 inet static', `address ${host.address}/24`, ...options];
  await host.run(['sh', '-c', `printf '%s\\n' "$@" >${file}`, 'sh', ...lines]);
  // The container booted with the bridge, so ifupdown must first be told that it is up.
  await host.run(['ifup', '--ignore-errors', 'br0']);
  await host.run(['systemctl', 'restart', 'networking'], slow_ms);
  await host.run(['rm', file]);
  assert.notEqual((await readBridge()).ifindex, before.ifindex, 'the restart did not replace the bridge');
}

/** Cuts the host's power, runs `meanwhile`, and boots the host again. */
export async function withoutPower(host: SystemdHost, meanwhile: () => Promise<unknown>): Promise<void> {
  await host.sh('echo unsynced >/srv/canary');
  await host.cutPower();
  await meanwhile();
  await host.boot();
  const left = await host.sh('touch /srv/canary; cat /srv/canary; rm /srv/canary');
  assert.equal(left, '', `the power cut of ${host.name} did not lose its page cache`);
}

const agent_bundle = '/usr/lib/skein/dist/agent.mjs';

/**
 * Kills the agents, and makes every new one exit with `status` until `away_ms` have passed. The service is
 * not reloaded afterwards.
 */
export async function withoutAgents(
  hosts: readonly SystemdHost[],
  status: number,
  away_ms: number,
): Promise<void> {
  const onAll = (script: string) => Promise.all(hosts.map((host) => host.sh(script)));
  await onAll(`mv ${agent_bundle} /root/agent.mjs; echo 'process.exit(${status})' >${agent_bundle}`);
  const agents = await Promise.all(
    hosts.map(async (host) => ({ host, pid: JSON.parse(await host.run(['skein', 'status', '--json'])).pid })),
  );
  await Promise.all(agents.map(({ host, pid }) => host.sh(`kill -KILL ${pid}`)));
  for (const host of hosts) await assert.rejects(host.run(['skein', 'node', 'list']));
  await sleep(away_ms);
  await onAll(`mv /root/agent.mjs ${agent_bundle}`);
}

/** Fills the host's storage with an unrelated file until `meanwhile` has ended. */
export async function withFullStorage(host: SystemdHost, meanwhile: () => Promise<unknown>): Promise<void> {
  // fallocate fails, but ext4 keeps the blocks that it had allocated until the space ran out.
  await assert.rejects(host.run(['fallocate', '--length', '1T', filler]), /No space left on device/);
  await meanwhile();
  await host.run(['rm', filler]);
}

/** Takes the host's link down for three seconds in every twelve, until `meanwhile` has ended. */
export async function withFlappingLink(host: SystemdHost, meanwhile: () => Promise<unknown>): Promise<void> {
  let has_ended = false;
  async function flap(): Promise<void> {
    while (!has_ended) {
      host.setLink('down');
      await sleep(3_000);
      host.setLink('up');
      await sleep(9_000);
    }
  }
  const awaited = meanwhile().finally(() => {
    has_ended = true;
  });
  for (const end of await Promise.allSettled([flap(), awaited]))
    if (end.status === 'rejected') throw end.reason;
}
