/**
 * Gives a lab thousands of running, HA-managed fake instances. One job per instance would take many minutes
 * with all replicas on one machine. The instances are therefore added in a few large Raft entries, and the
 * fake driver starts their guests directly. The lab's agents must have been started with `SKEIN_TEST=1`.
 */
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { forEachLimited, untilMachineIsCalm } from '../cli/lab/each.ts';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import type { Command } from '../src/config/commands.ts';
import type { Node } from '../src/config/model.ts';
import { createState } from '../src/config/store/state.ts';
import { createFakeDriver } from '../src/drivers/hypervisor/fake/fake-driver.ts';
import { guestSpec } from '../src/node/local/guests/guest-spec.ts';
import { ApiCallError } from '../src/node/services/api/api-client.ts';
import { sleep, until } from './clock.ts';

/** All replicas apply an entry at the same moment. A larger one would stall them until their leases lapse. */
const instances_per_entry = 50;
const timeout_ms = 120_000;

const guestDir = (node: LabNode): string => join(node.run_dir, 'fake');

/** The names of the guests that the fake hypervisor of a host runs. */
export function guestsOn(node: LabNode): readonly string[] {
  try {
    return readdirSync(guestDir(node)).flatMap((file) => /^(.*)\.json$/.exec(file)?.[1] ?? []);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}

/** Runs a job. @throws unless it succeeds */
export async function runJob(node: LabNode, op: { OP_ID: string } & Record<string, unknown>): Promise<void> {
  const { jobs } = await node.call('submit', { request_id: randomUUID(), jobs: [{ ops: [op] }] });
  const { status, ops } = await node.call('job.watch', { job: jobs[0]! }, { timeout_ms });
  if (status !== 'success') throw new Error(`${op.OP_ID}: ${status}: ${JSON.stringify(ops[0]?.result)}`);
}

function addition(at: number, node: Node): Command {
  const mac = `aa:00:00:${at.toString(16).padStart(6, '0').match(/../g)!.join(':')}`;
  return {
    type: 'instance-add',
    time: Date.now() / 1000,
    boot: node.boot,
    disks: [],
    instance: {
      uuid: randomUUID(),
      name: `vm${at}`,
      tags: [],
      primary_node: node.uuid,
      os: '',
      hypervisor: 'fake',
      hvparams: {},
      beparams: { minmem: 128, maxmem: 128 },
      osparams: {},
      admin_state: 'up',
      admin_state_source: 'admin',
      disk_template: 'diskless',
      disks: [],
      nics: [{ uuid: randomUUID(), name: null, mac, ip: null, network: null, nicparams: {} }],
    },
  };
}

/** Returns the result of the call, or null if the cluster has no leader or does not answer in time. */
export async function unlessBusy<T>(ask: () => Promise<T | null>): Promise<T | null> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof ApiCallError) return null;
    throw error;
  }
}

async function untilApplied(): Promise<void> {
  // Most replicas get an entry only with their next heartbeat.
  await sleep(1_000);
  await untilMachineIsCalm(timeout_ms);
}

async function addInstances(leader: LabNode, count: number): Promise<void> {
  const { nodes } = await leader.call('config.get', {});
  const all = Array.from({ length: count }, (_, at) => addition(at, nodes[at % nodes.length]!));
  // The first entries are small, because no replica has compiled the code for them yet.
  for (let size = 1; all.length > 0; size = Math.min(2 * size, instances_per_entry)) {
    const commands = all.splice(0, size);
    const command: Command = { type: 'batch', time: Date.now() / 1000, commands };
    await leader.call('test.propose', { command }, { timeout_ms });
    await untilApplied();
  }
}

async function startGuests(lab: Lab, leader: LabNode): Promise<void> {
  const { cluster, groups, nodes, instances } = await leader.call('config.get', {}, { timeout_ms });
  if (!instances.every(({ guarded }) => guarded)) throw new Error('not all instances are HA-managed');
  const state = createState();
  state.load(1, [
    { table: 'cluster', key: 'cluster', value: cluster },
    ...groups.map((value) => ({ table: 'groups' as const, key: value.uuid, value })),
    ...nodes.map((value) => ({ table: 'nodes' as const, key: value.uuid, value })),
  ]);
  const owned = Map.groupBy(instances, ({ owner }) => owner.node);
  await forEachLimited(nodes, 4, async ({ uuid, name }) => {
    const host = lab.node(name);
    const boot_id = readFileSync(host.boot_id_file, 'utf8').trim();
    const driver = createFakeDriver({ dir: guestDir(host), boot_id });
    for (const instance of owned.get(uuid) ?? [])
      await driver.start(guestSpec(state, instance, {}, []), { paused: false });
  });
}

/** How many instances the leader knows to be running, from the reports of their nodes. */
export async function runningInstances(node: LabNode): Promise<number> {
  const { rows } = await node.call('query', { resource: 'instance', fields: ['status'] }, { timeout_ms });
  return rows.filter(({ status }) => status === 'running').length;
}

/** Adds `count` diskless instances with one NIC each, and resolves when all are reported as running. */
export async function addRunningInstances(lab: Lab, leader: LabNode, count: number): Promise<void> {
  // Each host has only the few processors of this machine, so allow many vCPUs per processor.
  await runJob(leader, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ipolicy: { 'vcpu-ratio': 64 } });
  await untilApplied();
  // Pause the watcher, so that the leader does not start the instances itself in the meantime.
  const pause = {
    kind: 'cluster',
    tags: [`ganeti:watcher:pause:until:${Math.ceil(Date.now() / 1000) + 3_600}`],
  };
  await runJob(leader, { OP_ID: 'OP_TAGS_SET', ...pause });
  await untilApplied();
  await addInstances(leader, count);
  // Make each replica hash and store the new instances now, as it would have done long ago if jobs had added
  // them. Otherwise all replicas would do so later at the same moment.
  for (const node of lab.nodes) await node.call('test.flush', {}, { timeout_ms });
  await startGuests(lab, leader);
  await until(`${count} running instances`, timeout_ms, 1_000, async () =>
    (await runningInstances(leader)) === count ? true : null,
  );
  await runJob(leader, { OP_ID: 'OP_TAGS_DEL', ...pause });
}
