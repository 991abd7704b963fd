/**
 * Simulates what an operator does for a host that has a new address or was reinstalled. Each procedure
 * retries until it succeeds.
 */

import { nodesInSync } from '../../../src/config/ha/protected.ts';
import type { Node, OpInput } from '../../../src/config/model.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';

/** After this many attempts, the operator stops a guest that does not fail over. */
const patient_attempts = 12;

async function ask(host: SimHost, method: string, params: Record<string, unknown>): Promise<unknown> {
  if (host.agent === null) throw new Error(`${host.name} is down`);
  return host.agent.call(method, params);
}

const submit = (host: SimHost, request_id: string, op: OpInput): Promise<unknown> =>
  ask(host, 'submit', { request_id, jobs: [{ ops: [op] }] });

const hasAddress = ({ primary_ip, secondary_ip, addresses }: Node, host: SimHost): boolean =>
  [host.ip, host.secondary_ip].includes(secondary_ip) &&
  [primary_ip, ...addresses.map((address) => address.split('/')[2])].every((each) => each === host.ip);

/** Whether the state of `viewer` has an outdated address of `host`. */
export function hasOldAddress(viewer: SimHost, host: SimHost): boolean {
  if (!host.was_readdressed) return false;
  const node = viewer.member?.state.list('nodes').find(({ name }) => name === host.name);
  return node !== undefined && !hasAddress(node, host);
}

/** Records the new addresses of hosts, either by modifying one node or with `cluster renumber`. */
export async function renumber(cluster: SimCluster, knobs: Knobs): Promise<void> {
  for (;;) {
    await cluster.time.sleep(knobs.range(1_000, 10_000));
    const by = knobs.pick(cluster.hosts);
    const leader = cluster.leader()?.host;
    const moved = cluster.hosts.filter((host) => hasOldAddress(leader ?? by, host));
    if (leader !== undefined && moved.length === 0) return;
    const [first] = moved;
    try {
      if (first !== undefined && moved.length === 1 && leader !== undefined && knobs.chance(0.5)) {
        const op = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: first.name, primary_ip: first.ip };
        await submit(by, `address-${cluster.time.now_ms}`, op);
        continue;
      }
      // Also list the addresses that this host already knows, because hosts with an outdated state need them.
      const known = by.member?.state.list('nodes').map(({ name }) => name) ?? [];
      const nodes = cluster.hosts
        .filter(({ name, was_readdressed }) => was_readdressed && known.includes(name))
        .map(({ name, ip }) => ({ node: name, primary_ip: ip }));
      await ask(by, 'cluster.renumber', { nodes, force: true });
      if (leader === undefined) cluster.marks.hit('renumbered without a quorum');
    } catch (error) {
      cluster.note('operator', `renumbering on ${by.name}: ${(error as Error).message}`);
    }
  }
}

/** Moves or stops the guests that keep a reinstalled host from joining. */
async function clearWay(by: SimHost, node: Node, attempt: number, now_ms: number): Promise<void> {
  const { state } = by.member!;
  for (const { name, disks, admin_state } of state.find('instances', `owner ${node.uuid}`)) {
    const in_sync = nodesInSync(disks.flatMap((uuid) => state.get('disks', uuid) ?? []));
    if (admin_state !== 'up' || in_sync?.size !== 2) continue;
    const op =
      attempt > patient_attempts
        ? { OP_ID: 'OP_INSTANCE_SHUTDOWN', ignore_offline_nodes: true }
        : { OP_ID: 'OP_INSTANCE_FAILOVER' };
    await submit(by, `readd-${name}-${now_ms}`, { ...op, instance_name: name });
  }
}

/** Follows the advice of a refusal to take a device from an instance. */
async function removeNamedDevice(cluster: SimCluster, by: SimHost, refusal: string): Promise<void> {
  const instance_name = /--device INDEX:remove ([\w.-]+)/.exec(refusal)?.[1];
  if (instance_name === undefined) return;
  const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, skein_devices: [['remove', -1]] };
  await submit(by, `untie-${instance_name}-${cluster.time.now_ms}`, op).catch((error: Error) =>
    cluster.note('operator', `removing a device of ${instance_name}: ${error.message}`),
  );
}

/**
 * Re-adds a reinstalled host with `node confirm-off`, `node add --readd` and `join`. A node that has been
 * removed meanwhile joins as a new one.
 */
export async function readd(
  cluster: SimCluster,
  host: SimHost,
  knobs: Knobs,
  confirms: boolean,
): Promise<void> {
  for (let attempt = 1; confirms || attempt <= patient_attempts; attempt += 1) {
    await cluster.time.sleep(knobs.range(1_000, 10_000));
    if (host.member !== null || host.lost) return;
    // The host has already joined, and its agent is about to start as a node of the cluster.
    if (host.membership.count > 0) continue;
    const by = knobs.pick(cluster.hosts);
    if (by.member === null || host.agent?.up !== true) continue;
    const node = by.member.state.list('nodes').find(({ name }) => name === host.name);
    try {
      if (node !== undefined && confirms) {
        await ask(by, 'node.vouch', { node: host.name, by: 'operator', text: 'reinstalled' });
        if (node.health === 'lost') await clearWay(by, node, attempt, cluster.time.now_ms);
      }
      const wanted = {
        // The token needs a long lifetime, because the hosts' clocks may be hours apart.
        expires_s: 7 * 86_400,
        master_capable: true,
        vm_capable: true,
        ...(node && { replaces: host.name }),
      };
      const { token } = (await ask(by, 'token.create', wanted)) as { token: string };
      if (host.agent?.up !== true) continue;
      await host.agent.join(token);
      if (node !== undefined) cluster.marks.hit('reinstalled host took its place');
    } catch (error) {
      const { message } = error as Error;
      cluster.note('operator', `re-adding ${host.name}: ${message}`);
      await removeNamedDevice(cluster, by, message);
    }
  }
}
