/**
 * Gives the hosts a separate management network with its own switch, for one event. The other events use a
 * single network, so that a fault of a host's bridge also affects its agent.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import type { AgentStatus } from '../../../src/node/base/api/api-data.ts';
import { until } from '../support/systemd-container.ts';
import { type SystemdHost, startSwitch } from '../support/systemd-hosts.ts';
import type { Cluster } from './cluster.ts';
import { slow_ms } from './hosts.ts';

const addressOf = (host: SystemdHost): string => host.address.replace('192.0.2.', '198.51.100.');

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
  const { pid, close } = await startSwitch();
  const onSwitch = (...words: string[]): void =>
    void execFileSync('nsenter', ['--target', String(pid), '--net', 'ip', 'link', ...words], {
      timeout: 30_000,
    });
  try {
    for (const host of cluster.hosts) {
      onSwitch(
        'add',
        host.name,
        'type',
        'veth',
        'peer',
        'name',
        'eth1',
        'netns',
        String(host.container!.pid()),
      );
      onSwitch('set', host.name, 'master', 'switch', 'up');
      await host.sh(`ip address add ${addressOf(host)}/24 dev eth1; ip link set eth1 up`);
    }
    for (const host of cluster.hosts) {
      const addresses = ['--primary-ip', addressOf(host), '--secondary-ip', host.address];
      await cluster.skein('node', 'modify', '--force', ...addresses, host.name);
    }
    for (const host of cluster.hosts)
      await until(`${host.name} to use both networks`, () => usesBothNetworks(host), slow_ms, 1_000);
    await meanwhile((is_failed) => onSwitch('set', 'switch', is_failed ? 'down' : 'up'));
    for (const { name, address } of cluster.hosts)
      await cluster.skein('node', 'modify', '--force', '--primary-ip', address, name);
  } finally {
    close();
  }
}
