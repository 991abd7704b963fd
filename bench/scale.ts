/**
 * Benchmarks a large cluster of real agents with running fake instances: its idle cost, its response times,
 * and its recovery from power failures. All hosts share the processors of this machine, so work that real
 * hosts would do in parallel adds up here.
 */
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { forEachLimited, untilMachineIsCalm } from '../cli/lab/each.ts';
import { agentStatus, logFile } from '../cli/lab/host.ts';
import { crowdedLease, type Lab, type LabNode } from '../cli/lab/lab.ts';
import { nowMs, sleep } from './clock.ts';
import { addRunningInstances } from './fake-guests.ts';
import type { BenchContext, Figure } from './figure.ts';
import { reportIdle } from './idle.ts';
import { measureSeries } from './measure.ts';
import { measureAdd, measureLists, measureVerify } from './scale-commands.ts';
import { measureColdStart, measurePowerLoss } from './scale-outages.ts';
import { settled, withLab } from './skein-lab.ts';

const usual_nodes = 200;
const quick_nodes = 12;
/** The size at which `instance add` is also measured, without instances. */
const medium_nodes = 40;
const instances_per_node = 20;
/** One host out of this many loses power. */
const nodes_per_victim = 20;
const longest_rest_ms = 120_000;

interface Roles {
  readonly leader: LabNode;
  /** The voters other than the leader. */
  readonly voters: readonly LabNode[];
  readonly others: readonly LabNode[];
}

async function rolesOf(lab: Lab): Promise<Roles> {
  const { rows } = await lab.nodes[0]!.call('query', { resource: 'node', fields: ['name', 'role'] });
  const having = (role: string) =>
    rows.filter((row) => row.role === role).map((row) => lab.node(String(row.name)));
  return { leader: having('M')[0]!, voters: having('C'), others: having('R') };
}

interface Incidents {
  readonly elections: number;
  readonly lost_leases: number;
  readonly failed_repairs: number;
}

/**
 * Counts the incidents in the log files of all hosts since the lab started. The election of the cluster's
 * first leader is not counted.
 */
function incidentsOf(lab: Lab): Incidents {
  const lines = lab.nodes.flatMap((node) => readFileSync(logFile(node), 'utf8').split('\n'));
  const terms = new Set(lines.flatMap((line) => /"role":"leader".*"term":(\d+)/.exec(line)?.[1] ?? []));
  if (terms.size === 0) throw new Error('the logs name no leader');
  const lost = lines.filter((line) =>
    /lease ran out|the lease was not renewed|the lease had expired/.test(line),
  );
  const failed = lines.filter((line) => line.includes('repair failed'));
  return { elections: terms.size - 1, lost_leases: lost.length, failed_repairs: failed.length };
}

function reportIncidents(context: BenchContext, lab: Lab, when: string, before?: Incidents): void {
  const now = incidentsOf(lab);
  for (const key of ['elections', 'lost_leases', 'failed_repairs'] as const) {
    const name = `scale/${key.replace('_', ' ')} ${when}`;
    const series = measureSeries(context, name, 'count', { kind: 'below', value: 1 });
    series.add(now[key] - (before?.[key] ?? 0));
    series.emit();
  }
}

async function reportConnections(context: BenchContext, { voters, others }: Roles): Promise<void> {
  for (const [who, nodes] of [
    ['a voter', voters],
    ['a non-voter', others],
  ] as const) {
    const counts = measureSeries(context, `scale/connections of ${who}`, 'count');
    await forEachLimited(nodes, 2, async (node) => {
      const { connections, peers } = await agentStatus(node, 10_000);
      counts.add(connections ?? peers.filter(({ up }) => up).length);
    });
    counts.emit();
  }
}

async function measureIdle(context: BenchContext, lab: Lab): Promise<void> {
  const before = incidentsOf(lab);
  const seconds = context.quick ? 10 : 60 * context.minutes;
  // During the first half, garbage is collected and unused connections are closed.
  await sleep(seconds * 500);
  await reportIdle(context, 'scale', lab, seconds / 2, { leader_cpu: 15, pss_mib: 80 });
  reportIncidents(context, lab, `in ${seconds} idle seconds`, before);
  await reportConnections(context, await rolesOf(lab));
}

type Phase = (name: string, act: () => Promise<void>) => Promise<void>;

/** @param small a node of the cluster that commands are compared with; null to measure only the failures */
async function measureLarge(
  context: BenchContext,
  phase: Phase,
  lab: Lab,
  small: LabNode | null,
): Promise<void> {
  const nodes = lab.nodes.length;
  const instances = (context.guests ?? instances_per_node) * nodes;
  reportIncidents(context, lab, 'while joining');
  const after_joins = incidentsOf(lab);
  const { leader, others } = await rolesOf(lab);
  const client = others.at(-1)!;
  const begun_ms = nowMs();
  await addRunningInstances(lab, leader, instances);
  context.say(`${instances} instances run after ${((nowMs() - begun_ms) / 1000).toFixed(0)} s`);
  reportIncidents(context, lab, 'while instances are added', after_joins);
  if (small !== null) {
    const rest = crowdedLease(lab.record) ? () => untilMachineIsCalm(longest_rest_ms) : undefined;
    await phase('instance add', () => measureAdd(context, small, client, nodes, rest));
    const least = { node: nodes, instance: instances, job: 1 };
    await phase('lists', () => measureLists(context, client, least));
    await phase('idle', () => measureIdle(context, lab));
  }
  const watched: Phase = (name, act) =>
    phase(name, async () => {
      const before = incidentsOf(lab);
      await act().finally(() => reportIncidents(context, lab, `during ${name}`, before));
    });
  // From here on, all hosts have work at the same moment, which may overload the machine permanently.
  await watched('verify', () => measureVerify(context, client));
  const victims = others
    .filter((_, at) => at % (nodes_per_victim - 1) === 0)
    .slice(0, Math.ceil(nodes / nodes_per_victim));
  await watched('the repairs', () => measurePowerLoss(context, lab, victims));
  await phase('cold start', async () => {
    const before = incidentsOf(lab);
    await measureColdStart(context, lab);
    // A cold start needs one election, so that one is not an incident.
    reportIncidents(context, lab, 'during the cold start', { ...before, elections: before.elections + 1 });
  });
}

async function run(context: BenchContext, only_outages: boolean): Promise<void> {
  const nodes = context.nodes ?? (context.quick ? quick_nodes : usual_nodes);
  const failed: string[] = [];
  const phase: Phase = (name, act) =>
    // Wait until the machine is idle, because work left over from an earlier phase would distort this one.
    untilMachineIsCalm(longest_rest_ms)
      .then(act)
      .catch((error: Error) => {
        context.signal.throwIfAborted();
        failed.push(name);
        context.say(`scale: ${name}: failed: ${error.stack}`);
      });
  async function atLarge(small: LabNode | null): Promise<void> {
    const lab_up = measureSeries(context, `scale/lab up, ${nodes} nodes`, 's');
    const begun_ms = nowMs();
    const measure = (lab: Lab) => {
      lab_up.add((nowMs() - begun_ms) / 1000);
      const slow = crowdedLease(lab.record);
      lab_up.emit(slow ? `all figures of this lab are with leases of ${slow.lease_ms / 1000} s` : '');
      return measureLarge(context, phase, lab, small);
    };
    await withLab(measure, 'fake', undefined, nodes);
  }
  async function besideSmall(small_lab: Lab): Promise<void> {
    const small = (await settled(small_lab)).followers[0]!;
    const atMedium = async (lab: Lab) =>
      measureAdd(context, small, (await rolesOf(lab)).others.at(-1)!, medium_nodes);
    if (nodes > medium_nodes)
      await phase('medium cluster', () => withLab(atMedium, 'fake', undefined, medium_nodes));
    await atLarge(small);
  }
  // The agents inherit this variable, and then accept the test entries that fill the cluster.
  process.env.SKEIN_TEST = '1';
  try {
    await (only_outages ? atLarge(null) : withLab(besideSmall));
  } finally {
    delete process.env.SKEIN_TEST;
  }
  if (failed.length > 0) throw new Error(`these phases failed: ${failed.join(', ')}`);
}

export const scale: Figure = {
  name: 'scale',
  summary: `${usual_nodes} agents (or --nodes) with ${instances_per_node} running fake instances each (or --guests): idle cost, commands and power failures`,
  root: true,
  needs: [],
  usual_trials: 10,
  run: (context) => run(context, false),
};

export const outages: Figure = {
  ...scale,
  name: 'outages',
  summary: 'only the last part of scale: cluster verify, a power failure of one host in 20, and a cold start',
  usual_trials: 3,
  run: (context) => run(context, true),
};
