/**
 * Gives the hosts a separate management network with its own switch, for two events. The other events use a
 * single network, so that a fault of a host's bridge also affects its agent.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import type { AgentStatus } from '../../../src/node/base/api/api-data.ts';
import { until } from '../support/systemd-container.ts';
import { type Switch, type SystemdHost, startSwitch } from '../support/systemd-hosts.ts';
import type { Cluster } from './cluster.ts';
import { slow_ms } from './hosts.ts';

const addressOf = (host: SystemdHost): string => host.address.replace('192.0.2.', '198.51.100.');

function onSwitch({ pid }: Switch, ...words: string[]): void {
  execFileSync('nsenter', ['--target', String(pid), '--net', 'ip', 'link', ...words], { timeout: 30_000 });
}

async function plugIn(host: SystemdHost, device: string, lan: Switch): Promise<void> {
  const peer = ['peer', 'name', device, 'netns', String(host.container!.pid())];
  onSwitch(lan, 'add', host.name, 'type', 'veth', ...peer);
  onSwitch(lan, 'set', host.name, 'master', 'switch', 'up');
  await host.sh(`ip link set ${device} up`);
}

async function usesBothNetworks(host: SystemdHost): Promise<void> {
  const { peers } = JSON.parse(await host.run(['skein', 'status', '--json'])) as AgentStatus;
  for (const { networks } of peers)
    assert.deepEqual(networks, { primary: true, secondary: true, in_use: 'primary' });
}

/**
 * Runs `meanwhile` with the management network as the primary network. The guests' network becomes the
 * secondary one, and still carries the replication traffic.
 * @param meanwhile Gets a function that makes the management switch drop all frames, or work again.
 */
export async function withManagementNetwork(
  cluster: Cluster,
  meanwhile: (setFailed: (is_failed: boolean) => void) => Promise<void>,
): Promise<void> {
  const lan = await startSwitch();
  try {
    for (const host of cluster.hosts) {
      await plugIn(host, 'eth1', lan);
      await host.sh(`ip address add ${addressOf(host)}/24 dev eth1`);
    }
    for (const host of cluster.hosts) {
      const addresses = ['--primary-ip', addressOf(host), '--secondary-ip', host.address];
      await cluster.skein('node', 'modify', '--force', ...addresses, host.name);
    }
    for (const host of cluster.hosts)
      await until(`${host.name} to use both networks`, () => usesBothNetworks(host), slow_ms, 1_000);
    await meanwhile((is_failed) => onSwitch(lan, 'set', 'switch', is_failed ? 'down' : 'up'));
    for (const { name, address } of cluster.hosts)
      await cluster.skein('node', 'modify', '--force', '--primary-ip', address, name);
  } finally {
    lan.close();
  }
}

/**
 * Runs `meanwhile` with all traffic between the hosts routed through another switch, so that the bridges
 * carry only that of the guests. The hosts keep their addresses.
 */
export async function withOwnHostLinks(
  hosts: readonly SystemdHost[],
  meanwhile: () => Promise<void>,
): Promise<void> {
  const lan = await startSwitch();
  const routesOf = (host: SystemdHost): readonly string[] =>
    hosts
      .filter((other) => other !== host)
      .map(({ address }) => `ip route add ${address} dev eth2 src ${host.address}`);
  try {
    for (const host of hosts) await plugIn(host, 'eth2', lan);
    await Promise.all(hosts.map((host) => host.sh(routesOf(host).join('\n'))));
    await meanwhile();
    await Promise.all(hosts.map((host) => host.sh('ip link delete eth2')));
  } finally {
    lan.close();
  }
}
