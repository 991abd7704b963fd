/**
 * A lab: a cluster of several agents on this one machine, to try and to hurt. As root each host is a network
 * namespace; otherwise a loopback address. The library form of `skein lab`, for tests, benchmarks and
 * demonstrations.
 */

import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { ApiCallError, type CallOptions, connectApi } from '../../src/node/services/api/api-client.ts';
import type { ApiMethods } from '../../src/node/services/api/api-types.ts';
import { counted } from '../../src/text/quantities.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import { forEachLimited, untilMachineIsCalm } from './each.ts';
import { deferSession, favorAgent, labProgram, packageRoot, startHost, waitForAgent } from './host.ts';
import {
  canonicalDir,
  defaultMasterIp,
  fileDir,
  labHash,
  most_nodes,
  type NodeLayout,
  namespaceName,
  nodeLayout,
} from './layout.ts';
import { ensureNetwork, labNamespaces, setCut } from './network.ts';
import { mountOwnDisks } from './own-disks.ts';
import { isAlive } from './proc.ts';
import { writeHealthProgram, writeOobProgram, writePowerPrograms } from './reboot-program.ts';
import {
  type LabRecord,
  loadRecord,
  loadState,
  machineBootId,
  newBootId,
  saveRecord,
  saveState,
} from './record.ts';
import { runTool } from './run-tool.ts';
import { crowdedLease, initParams } from './settings.ts';

export { crowdedLease, initParams };

export type LabLog = (line: string) => void;

export interface LabOptions {
  /** Default `./.lab`. */
  readonly dir?: string;
  readonly nodes?: number;
  /** `scaled`: short leases for tests. */
  readonly lease?: 'scaled' | 'default';
  readonly hypervisor?: 'kvm' | 'fake';
  /** Keeps the instance policy and the other defaults that a lab would relax. */
  readonly real_defaults?: boolean;
  readonly master_ip?: string;
  /** Gives each host a file system of that size for its own disks, in memory, which can be full. */
  readonly disk_mib?: number;
  /** false: the hosts are up but in no cluster. */
  readonly init?: boolean;
  /** false: loopback addresses even as root. */
  readonly namespaces?: boolean;
  /** Instead of bin/skeind (tests). */
  readonly daemon?: readonly string[];
  /**
   * Gives each agent its address with `--listen`. That is the default for another `daemon`, which may be a
   * release that needs it.
   */
  readonly own_address_only?: boolean;
  readonly log?: LabLog;
}

/** A host of the lab. */
export interface LabNode extends NodeLayout {
  /** One call on its agent's API, over a connection of its own. */
  call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    options?: CallOptions,
  ): Promise<ApiMethods[M]['result']>;
}

export interface Lab {
  readonly dir: string;
  readonly record: LabRecord;
  readonly nodes: readonly LabNode[];
  /** Namespace of a host that is no member. */
  readonly client: { readonly namespace: string; readonly address: string } | null;
  readonly master_ip: string;
  /** By name (`n1`). Throws when there is none. */
  node(name: string): LabNode;
}

function labNode(layout: NodeLayout): LabNode {
  return {
    ...layout,
    call: async (method, params, options) => {
      const client = await connectApi(layout.socket);
      try {
        return await client.call(method, params, options);
      } finally {
        client.close();
      }
    },
  };
}

function asLab(record: LabRecord): Lab {
  const nodes = record.nodes.map(labNode);
  return {
    dir: record.dir,
    record,
    nodes,
    client: record.client,
    master_ip: record.master_ip,
    node: (name) => {
      const found = nodes.find((node) => node.name === name);
      if (found) return found;
      throw new CliError(
        `the lab in ${record.dir} has no node "${name}"`,
        `one of ${nodes.map((node) => node.name).join(', ')}`,
      );
    },
  };
}

/** The lab in a directory, running or not. Throws when there is none. */
export function openLab(dir = '.lab'): Lab {
  const path = canonicalDir(dir);
  const record = loadRecord(path);
  if (!record) throw new CliError(`there is no lab in ${path}`, 'skein lab up');
  return asLab(record);
}

function makeRecord(dir: string, options: LabOptions): LabRecord {
  const count = options.nodes ?? 3;
  if (!Number.isInteger(count) || count < 1 || count > most_nodes) {
    throw usageError(`--nodes ${count}: expected a number from 1 to ${most_nodes}`, 'skein lab up --nodes 3');
  }
  const hash = labHash(dir);
  const namespaces = options.namespaces ?? process.getuid?.() === 0;
  if (namespaces && labNamespaces(hash).length > 0) {
    throw new CliError(
      `network namespaces ${labNamespaces(hash).join(', ')} are left over from an earlier lab in ${dir}`,
      `skein lab down --dir ${dir}`,
    );
  }
  const { own_address_only = options.daemon?.includes(labProgram('skeind')) === false } = options;
  const nodes = Array.from({ length: count }, (_, at) => ({
    ...nodeLayout(dir, at + 1, namespaces),
    ...(own_address_only && { own_address_only }),
  }));
  const master_ip = namespaces ? (options.master_ip ?? defaultMasterIp(count)) : '';
  const holder = nodes.find(({ address, address6 }) => namespaces && [address, address6].includes(master_ip));
  if (holder) {
    throw usageError(
      `--master-ip ${master_ip}: this is the address of ${holder.name}`,
      `skein lab up --nodes ${count} --master-ip ${defaultMasterIp(count)}`,
    );
  }
  return {
    version: 1,
    dir,
    hash,
    namespaces,
    hypervisor: options.hypervisor ?? 'kvm',
    lease: options.lease ?? 'default',
    real_defaults: options.real_defaults ?? false,
    master_ip,
    client: namespaces ? { namespace: namespaceName(hash, 'cl'), address: '10.77.0.250' } : null,
    nodes,
    disk_mib: ownDisksOf(options, namespaces),
  };
}

function ownDisksOf({ disk_mib = 0 }: LabOptions, namespaces: boolean): number {
  if (!Number.isInteger(disk_mib) || disk_mib < 0)
    throw usageError(
      `--disk-size ${disk_mib}: expected a whole number of MiB`,
      'skein lab up --disk-size 512',
    );
  if (disk_mib > 0 && !namespaces)
    throw new CliError('--disk-size needs network namespaces', 'the same command as root');
  return disk_mib;
}

function recordFor(dir: string, options: LabOptions): LabRecord {
  const known = loadRecord(dir);
  if (known) {
    if (options.nodes !== undefined && options.nodes !== known.nodes.length) {
      throw new CliError(
        `the lab in ${dir} has ${counted(known.nodes.length, 'node')}, not ${options.nodes}`,
        `skein lab down, then skein lab up --nodes ${options.nodes}`,
      );
    }
    if (options.real_defaults && !known.real_defaults) {
      throw new CliError(
        `the lab in ${dir} was created without --real-defaults`,
        'skein lab down, then skein lab up --real-defaults',
      );
    }
    return known;
  }
  if (existsSync(dir) && readdirSync(dir).length > 0) {
    throw new CliError(`${dir} is not empty and does not contain a lab`, 'another --dir');
  }
  const record = makeRecord(dir, options);
  mkdirSync(dir, { recursive: true, mode: 0o755 });
  // First of all, so that `down` knows of whatever is made from here on.
  saveRecord(record);
  return record;
}

const most_voters = 5;
/** Such a lab can saturate the processors by itself. */
const isLarge = (record: Pick<LabRecord, 'nodes'>): boolean => record.nodes.length > 32;
const most_hosts_with_health_program = 64;
/**
 * Hosts that start at a time. With more, those that already run would get too little CPU time to keep their
 * leases.
 */
const starts_at_once = 8;
const joins_in_turn = 8;
const longest_rest_ms = 60_000;
/** Shorter, because a cluster that restarts its guests keeps the machine busy until the last one runs. */
const longest_rest_after_start_ms = 15_000;
/** As many as a node admits at a time. */
const most_joins_at_once = 4;
/**
 * Each join takes every member about 15 ms. All that work must be done well before the members' links time
 * out.
 */
const most_join_work_per_processor = 150;

function joinsAtOnce(members: number): number {
  const affordable = Math.floor((most_join_work_per_processor * availableParallelism()) / members);
  return Math.max(1, Math.min(most_joins_at_once, affordable));
}

/** A list for a progress message, without its middle if it is long. */
function listed(names: readonly string[]): string {
  return (names.length > 10 ? [...names.slice(0, 3), '...', names.at(-1)] : names).join(', ');
}

interface StartPlan {
  /** A stage begins when all agents of the one before it answer. */
  readonly stages: readonly (readonly NodeLayout[])[];
  /** Whether the machine must calm down after the start of a non-voter. */
  readonly rests: boolean;
}

/**
 * Real hosts boot side by side. In a large lab the voters wait for all others, because a leader's repairs
 * would starve the hosts that have yet to start, until it declares them lost.
 */
export function startPlan(
  record: Pick<LabRecord, 'nodes' | 'lease'>,
  down: readonly NodeLayout[],
): StartPlan {
  if (!isLarge(record)) return { stages: [down], rests: false };
  const voters = down.filter(({ index }) => index <= most_voters);
  const others = down.filter(({ index }) => index > most_voters);
  // The rests protect the leases of running hosts, and a cold start has none. A crowded lab always needs
  // them.
  const rests = down.length < record.nodes.length || crowdedLease(record) !== null;
  return { stages: [others.toReversed(), voters.toReversed()], rests };
}

/** Starts the hosts that should run and do not. Answers whether there were any. */
async function startHosts(record: LabRecord, daemon: readonly string[], log: LabLog): Promise<boolean> {
  const boot_id = machineBootId();
  const down = record.nodes.filter((node) => {
    const state = loadState(node);
    return state.power === 'on' && (state.keeper === null || !isAlive(state.keeper));
  });
  if (down.length > 0) log(`starting ${listed(down.map((node) => node.name))}`);
  if (down.length > 0) writeOobProgram(record.dir, record.namespaces);
  const { stages, rests } = startPlan(record, down);
  async function start(node: NodeLayout): Promise<void> {
    const state = loadState(node);
    if (!existsSync(node.boot_id_file) || state.machine_boot_id !== boot_id) newBootId(node);
    if (record.namespaces) await setCut(record, node, state.cut, true);
    await mountOwnDisks(record, node);
    writePowerPrograms(node);
    // Every host would start it every few seconds.
    if (record.nodes.length <= most_hosts_with_health_program) writeHealthProgram(node);
    const keeper = await startHost(node, daemon);
    saveState(node, { ...state, keeper, frozen: false, machine_boot_id: boot_id });
    // The first hosts become the voters. A leader with one share of the processors among hundreds would lose
    // its quorum.
    const is_favored = isLarge(record) && node.index <= most_voters;
    const { pid, in_cluster } = await waitForAgent(node, keeper, is_favored);
    if (!is_favored && crowdedLease(record)) [keeper.pid, pid].forEach(deferSession);
    if (is_favored) favorAgent(pid);
    // A member has most of its work still ahead: it dials its peers and applies the log.
    else if (rests && in_cluster) await untilMachineIsCalm(longest_rest_after_start_ms);
  }
  for (const stage of stages) await forEachLimited(stage, starts_at_once, start);
  return down.length > 0;
}

/** Repeats while the cluster has no leader yet. */
async function whenLed<T>(act: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + 20_000;
  for (;;) {
    try {
      return await act();
    } catch (error) {
      const early =
        error instanceof ApiCallError && (error.code === 'no-quorum' || error.code === 'no-cluster');
      if (!early || Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

/** Until as many nodes vote as will: a host that is hurt before that may be the only voter. */
async function whenVoting(member: LabNode, nodes: number): Promise<void> {
  const wanted = Math.min(most_voters, nodes % 2 === 1 ? nodes : nodes - 1);
  const deadline = Date.now() + 30_000;
  for (;;) {
    const { rows } = await whenLed(() => member.call('query', { resource: 'node', fields: ['voter'] }));
    if (rows.filter((row) => row.voter === true).length >= wanted) return;
    if (Date.now() > deadline)
      throw new CliError(`fewer than ${wanted} of ${nodes} nodes are voters after 30 s`, 'skein lab status');
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function formCluster(lab: Lab, log: LabLog): Promise<boolean> {
  let formed = false;
  const states = lab.nodes.map((node) => ({ node, on: loadState(node).power === 'on' }));
  const on = states.filter((state) => state.on).map(({ node }) => node);
  const status = await Promise.all(on.map(async (node) => ({ node, status: await node.call('status', {}) })));
  let member = status.find((known) => known.status.in_cluster)?.node ?? null;
  if (!member) {
    const [first] = on;
    if (first?.index !== 1)
      throw new CliError('n1 is off, and no host is in a cluster yet', 'skein lab power n1 on');
    log('creating the cluster on n1');
    const slow = crowdedLease(lab.record);
    if (slow)
      log(`leases last ${slow.lease_ms / 1000} s, because so many hosts share this machine's processors`);
    await first.call('cluster.init', initParams(lab.record));
    member = first;
    formed = true;
  }
  const from = member;
  const timeout_ms = isLarge(lab.record) ? 240_000 : 60_000;
  async function admit(node: LabNode): Promise<void> {
    log(`${node.name} joins`);
    // The leader records the age of a short-lived token every minute, and the state of an idle lab would then
    // change.
    const { token } = await whenLed(() =>
      from.call('token.create', { expires_s: 36_000, master_capable: true, vm_capable: true }),
    );
    await node.call(
      'cluster.join',
      { token, name: node.name, timeout_ms },
      { timeout_ms: timeout_ms + 5_000 },
    );
    formed = true;
  }
  const joining = status.flatMap(({ node, status }) => (status.in_cluster || node === from ? [] : [node]));
  // The first hosts join in turn, so that their member numbers are the same in every lab.
  await forEachLimited(joining.splice(0, joins_in_turn), 1, admit);
  while (joining.length > 0) {
    const width = joinsAtOnce(on.length - joining.length);
    await forEachLimited(joining.splice(0, width), width, admit);
    // Every member works while hosts join. Without a rest, those of a large lab would fall behind for good.
    if (isLarge(lab.record)) await untilMachineIsCalm(longest_rest_ms);
  }
  if (formed) await whenVoting(member, on.length);
  return formed;
}

/**
 * Brings a lab up, or what is missing of one that is up in part (after an interrupted `up`, a reboot of the
 * machine, a dead keeper); hosts that were powered off stay off.
 */
export async function labUp(
  options: LabOptions = {},
): Promise<{ readonly lab: Lab; readonly already: boolean }> {
  const log = options.log ?? (() => undefined);
  const dir = canonicalDir(options.dir ?? '.lab');
  const record = recordFor(dir, options);
  for (const path of [fileDir(dir), join(dir, 'shared')]) mkdirSync(path, { recursive: true, mode: 0o755 });
  if (record.namespaces) {
    await runTool(['ip', '-V']);
    await runTool(['nsenter', '--version']);
    const fresh = labNamespaces(record.hash).length === 0;
    await ensureNetwork(record);
    if (fresh)
      log(
        `network namespaces sk${record.hash}-sw, ${listed(record.nodes.map((node) => node.namespace ?? ''))}, sk${record.hash}-cl`,
      );
  }
  const daemon = options.daemon ?? [join(packageRoot(), 'bin', 'skeind')];
  const started = await startHosts(record, daemon, log);
  const lab = asLab(record);
  const formed = options.init === false ? false : await formCluster(lab, log);
  return { lab, already: !started && !formed };
}
