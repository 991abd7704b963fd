/**
 * A host with the real filters and tunnels, but without an agent. A veth pair stands for each guest's tap.
 */
import assert from 'node:assert/strict';
import type { Nic } from '../../src/config/model.ts';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../src/config/testing/fixtures.ts';
import { createBridgedNetworkDriver } from '../../src/drivers/network/bridged.ts';
import { GuestNetworks } from '../../src/drivers/network/guest-networks.ts';
import { host_network, NetworkNamespace } from '../../src/drivers/network/namespace.ts';
import { OverlayService } from '../../src/drivers/network/overlay/overlay-service.ts';
import { tapName } from '../../src/drivers/network/tap.ts';
import { nicSpecs } from '../../src/node/local/guests/guest-spec.ts';
import { createPlans } from '../../src/node/local/networks/plans.ts';
import type { BenchContext } from '../figure.ts';

export const trials = Number(process.argv[2]);
/** Passes measurements to the parent process. */
export const parent: Pick<BenchContext, 'emit'> = {
  emit: (measurement) => void process.stdout.write(`${JSON.stringify(measurement)}\n`),
};

export const addressOf = (guest: number): string => `10.10.${1 + (guest >> 8)}.${guest & 255}`;

/** Creates the veth interface `wire`. Its other end is in the returned namespace, which stands for node 2. */
export async function createUnderlay(): Promise<NetworkNamespace> {
  assert.equal(process.pid, 1, 'this program must run in namespaces of its own; use npm run bench');
  await host_network.run(['mount', '-t', 'tmpfs', 'none', '/run']);
  const far = new NetworkNamespace('/run/far');
  await far.create();
  await host_network.batch('ip', [
    `link add wire up type veth peer wire netns ${far.path}`,
    'address add 192.0.2.11/24 dev wire',
  ]);
  await far.batch('ip', ['link set wire up', 'address add 192.0.2.12/24 dev wire']);
  return far;
}

export const guestOf = (guest: number): NetworkNamespace => new NetworkNamespace(`/run/guests/${guest}`);

export class BenchHost {
  readonly state = stateWith(...three_nodes);
  readonly networks: GuestNetworks;
  readonly #node_uuid: string;

  constructor(node: number, nat: boolean) {
    this.#node_uuid = `node-${node}`;
    const prefixes = { network: '10.10.0.0/16', gateway: '10.10.0.1', network6: null, gateway6: null };
    const network = {
      ...prefixes,
      uuid: 'private',
      name: 'private',
      tags: [],
      mac_prefix: null,
      reserved: [],
      nat,
    };
    accept(this.state, { type: 'network-add', time: now, overlay: true, network });
    this.networks = new GuestNetworks({
      run_dir: `/run/skein${node}`,
      modes: [createBridgedNetworkDriver()],
      services: [{ name: 'the tunnel', essential: true, service: new OverlayService() }],
      onWarning: () => undefined,
    });
    this.networks.follow(createPlans({ state: this.state, node_uuid: this.#node_uuid, leader: () => null }));
  }

  addGroup(name: string, allow: string[]): void {
    const group = { uuid: name, name, description: '', allow, drop: [] };
    accept(this.state, { type: 'security-group-add', time: now, group });
  }

  /** A NIC without a link is in the private network. */
  addInstance(guest: number, node: number, nicparams: Nic['nicparams']): void {
    const mac = `aa:00:00:00:${guest.toString(16).padStart(4, '0').replace(/../, '$&:')}`;
    const nic = {
      uuid: `nic-${guest}`,
      name: null,
      mac,
      ip: addressOf(guest),
      network: nicparams.link ? null : 'private',
      nicparams,
    };
    accept(this.state, instanceAdd(`g${guest}`, 'diskless', { primary_node: `node-${node}`, nics: [nic] }));
  }

  async startGuest(guest: number): Promise<void> {
    const instance = this.state.get('instances', `instance-g${guest}`)!;
    const nic = nicSpecs(this.state, instance, this.#node_uuid)[0]!;
    const namespace = guestOf(guest);
    await namespace.create();
    await namespace.sysctl({ 'net/ipv6/conf/default/disable_ipv6': 1 });
    await host_network.batch('ip', [
      `link add ${tapName(nic.uuid)} type veth peer eth0 address ${nic.mac} netns ${namespace.path}`,
    ]);
    await namespace.batch('ip', ['link set eth0 mtu 1450 up', `address add ${nic.ip}/16 dev eth0`]);
    await this.networks.modes.get(nic.mode)!.up(instance.name, nic, []);
  }

  async update(): Promise<void> {
    await Promise.all([this.networks.updateNetworks(), this.networks.updateFilters()]);
    assert.deepEqual(this.networks.problems.list(), []);
  }
}
