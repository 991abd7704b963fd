/**
 * Measures the downtime of a guest until Skein has repaired one of these faults:
 * - The guest's process dies on a healthy host.
 * - The host dies, and only its expired lease proves that the guest has stopped.
 * - The host dies, and an out-of-band program reports that its power is off.
 * - The host's agents hang, and the keeper stops the guest and signs its release.
 *
 * The guest writes records (test/long/record-guest.ts), and no record may be lost. The downtime lasts from
 * the fault to the first output of the restarted guest. Each case has its own lab and mostly waits, so the
 * cases can run in parallel.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { labPowerOff, labPowerOn } from '../cli/lab/faults.ts';
import { logFile } from '../cli/lab/host.ts';
import type { Lab } from '../cli/lab/lab.ts';
import { oobProgram } from '../cli/lab/layout.ts';
import { signalProcess } from '../cli/lab/proc.ts';
import { default_ha } from '../src/config/defaults.ts';
import { horizonMs } from '../src/config/ha/failover-timeout.ts';
import { evidenceTerm } from '../src/text/terms.ts';
import { cliOk, findAgent, killHard, leaderOf, othersThan, rows } from '../test/cluster/support.ts';
import { guestProcesses, runsOnce } from '../test/cluster/support-guest.ts';
import { addRecordGuest, recorderOf } from '../test/long/add-record-guest.ts';
import type { Recorder } from '../test/long/recorder.ts';
import { nowMs, sleep, until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const guest = 'guest';
const limit_ms = 120_000;
const failover_timeout_ms = horizonMs(default_ha, default_ha);

/** A guest on a shared disk, with the time and the host of its last boot. */
interface Watched {
  readonly recorder: Recorder;
  readonly begun: { at_ms: number; source: string };
}

function watch(lab: Lab, name: string): Watched {
  const begun = { at_ms: 0, source: '' };
  const recorder = recorderOf(lab, name, (source, word) => {
    if (word === 'F') Object.assign(begun, { at_ms: nowMs(), source });
  });
  return { recorder, begun };
}

function judge(recorder: Recorder): void {
  const { breaches } = recorder.judge;
  if (breaches.length > 0) throw new Error(breaches.join('; '));
}

/**
 * Waits until all hosts are up and another host could take over the guest. A host that was lost qualifies
 * after it has been stable for a minute.
 */
async function ready(lab: Lab): Promise<{ readonly leader: string; readonly home: string }> {
  const via = await leaderOf(lab);
  const { node: home } = await runsOnce(lab, via, guest);
  await until('a host that takes guests', limit_ms, 200, async () => {
    const nodes = await rows(lab, via, 'node');
    const takers = nodes.filter(({ name, health }) => name !== home && health === 'member');
    // A host tests its QEMU accelerator in the first seconds after a boot, so wait for the result.
    const booted = takers.every(({ name }) =>
      existsSync(join(lab.node(String(name)).run_dir, 'kvm/accelerator.json')),
    );
    return takers.length > 0 && booted && nodes.every(({ health }) => health !== 'lost') ? true : null;
  });
  return { leader: (await settled(lab, limit_ms)).leader.name, home };
}

/**
 * Like {@link ready}, but also moves the leadership to the guest's host or away from it. If `home_leads` is
 * null, the leader stays.
 */
async function arranged(lab: Lab, home_leads: boolean | null): ReturnType<typeof ready> {
  const found = await ready(lab);
  if (home_leads === null || home_leads === (found.leader === found.home)) return found;
  await cliOk(lab, found.leader, ['raft', 'transfer', ...(home_leads ? [found.home] : [])]);
  return ready(lab);
}

/**
 * Describes when the guest's last job was submitted and started, in milliseconds after the fault by this
 * machine's wall clock.
 */
async function timeline(lab: Lab, via: string, fault_wall_ms: number): Promise<string> {
  const jobs = await rows(lab, via, 'job');
  const job = jobs.findLast((row) => JSON.stringify(row.summary).includes(guest));
  const since = (stamp: unknown): string => {
    if (stamp === null) return 'never';
    const [seconds, microseconds] = stamp as readonly [number, number];
    return `${(seconds * 1000 + microseconds / 1000 - fault_wall_ms).toFixed(0)} ms`;
  };
  return job ? `job submitted ${since(job.received_ts)}, begun ${since(job.start_ts)}` : 'no job';
}

interface Case {
  readonly name: string;
  readonly summary: string;
  /**
   * Cases that lose hosts use five nodes, so that one is ready while others are still recovering. Only one
   * host is unreachable at a time, so mass-failure protection does not trigger.
   */
  readonly nodes: 3 | 5;
  readonly goal_ms: number;
  /** The HA timing profile. Undefined means the default timing. */
  readonly profile?: 'fast';
  /**
   * The kind of evidence that must justify the failover, where `horizon` means that the failover timeout has
   * passed. Undefined if the guest restarts on the same host.
   */
  readonly evidence?: 'horizon' | 'power' | 'released';
  strike(lab: Lab, home: string, isBack: () => boolean): Promise<void>;
}

async function away(context: BenchContext, lab: Lab, watched: Watched, what: Case): Promise<void> {
  const { name, evidence } = what;
  const goal = { kind: 'below', value: what.goal_ms, worst_too: true } as const;
  const of_fault = evidence === 'released' ? null : goal;
  const all = measureSeries(context, `${name}/from the fault`, 'ms', of_fault);
  const followed = measureSeries(context, `${name}/of these: its host did not lead`, 'ms', of_fault);
  const led = measureSeries(context, `${name}/of these: its host led`, 'ms', of_fault);
  const signed = measureSeries(context, `${name}/from the signature`, 'ms', goal);
  for (let round = 1; round <= context.trials; round += 1) {
    context.signal.throwIfAborted();
    // Restart the instance first. A guest that exits soon after its last repair is restarted with a growing
    // delay (docs/reference/repair.md).
    if (round > 1) await restartGuest(lab, await leaderOf(lab), watched);
    const { leader, home } = await arranged(lab, evidence === 'horizon' ? round % 2 === 0 : null);
    // The random delay places the fault anywhere between two lease renewals.
    await sleep(1_000 + Math.random() * default_ha.renew_ms);
    const [fault_ms, wall_ms] = [nowMs(), Date.now()];
    const isBack = (): boolean => watched.begun.at_ms > fault_ms;
    await what.strike(lab, home, isBack);
    await until('the next copy', limit_ms, 50, () => isBack() || null);
    const took_ms = watched.begun.at_ms - fault_ms;
    for (const series of [all, home === leader ? led : followed]) series.add(took_ms);
    const [via = ''] = othersThan(lab, home);
    const steps = [
      await timeline(lab, via, wall_ms),
      `runs on ${watched.begun.source} ${took_ms.toFixed(0)} ms`,
    ];
    if (evidence !== undefined) await needEvidence(lab, via, evidence);
    if (evidence === 'released') {
      const signed_ms = signedAtMs(lab, home) - wall_ms;
      signed.add(took_ms - signed_ms);
      steps.unshift(`signed ${signed_ms} ms`);
    }
    context.say(`${name} ${round}: on ${home}, ${leader} led: ${steps.join(', ')}`);
    await labPowerOn(lab, home);
    judge(watched.recorder);
  }
  const [, followed_ms, led_ms] = [all, followed, led, signed].map((series) =>
    series.values.length > 0 ? series.emit('to the first word of the next copy') : null,
  );
  // The goal allows 4 %, because the rounds of both kinds vary by one renewal interval, which is 4 % of the
  // total time.
  if (evidence === 'horizon' && followed_ms && led_ms)
    emitRatio(context, `${name}/its host led : it did not`, led_ms / followed_ms, {
      kind: 'below',
      value: 1.04,
    });
}

async function needEvidence(lab: Lab, via: string, kind: string): Promise<void> {
  const why = await cliOk(lab, via, ['instance', 'why', guest]);
  if (!why.includes(`  ${evidenceTerm(kind)}: `)) throw new Error(`expected evidence ${kind}: ${why}`);
}

/** When the host's keeper last signed a release, by the wall clock. */
function signedAtMs(lab: Lab, host: string): number {
  const log = readFileSync(logFile(lab.node(host)), 'utf8');
  const [, time] =
    [...log.matchAll(/^\{"time":"([^"]+)".*guests stopped and their release signed/gm)].at(-1) ?? [];
  if (time === undefined) throw new Error(`the keeper of ${host} has signed nothing`);
  return Date.parse(time);
}

async function restartGuest(lab: Lab, via: string, { begun }: Watched): Promise<void> {
  await cliOk(lab, via, ['instance', 'shutdown', '--timeout', '0', guest]);
  const down_ms = nowMs();
  await cliOk(lab, via, ['instance', 'startup', guest]);
  await until('the guest to be back', limit_ms, 5, () => (begun.at_ms > down_ms ? true : null));
}

/**
 * Suspends every agent that the keeper starts, until the guest runs elsewhere. The QMP socket is removed
 * first, so that the keeper cannot drain and pause the guest instead of stopping it.
 */
async function hangAgents(lab: Lab, home: string, isBack: () => boolean): Promise<void> {
  rmSync(join(lab.node(home).run_dir, 'kvm', guest, 'qmp.sock'));
  await until('the next copy', limit_ms, 100, () => {
    const agent = findAgent(lab, home);
    if (agent !== null) signalProcess(agent, isBack() ? 'SIGCONT' : 'SIGSTOP');
    return isBack() || null;
  });
}

async function killGuest(lab: Lab): Promise<void> {
  for (const { pid, start_ticks } of guestProcesses(lab, guest)) await killHard({ pid, start_ticks });
}

async function run(context: BenchContext, lab: Lab, what: Case): Promise<void> {
  const { leader, followers } = await settled(lab, limit_ms);
  if (what.evidence === 'power')
    await cliOk(lab, leader.name, [
      'cluster',
      'modify',
      '--node-parameters',
      `oob_program=${oobProgram(lab.dir)}`,
    ]);
  if (what.evidence === 'released')
    await cliOk(lab, leader.name, ['cluster', 'modify', '-H', 'kvm:disk_aio=native,disk_cache=none']);
  if (what.profile !== undefined)
    await cliOk(lab, leader.name, ['cluster', 'modify', '--ha', `profile=${what.profile}`]);
  const watched = watch(lab, guest);
  try {
    await addRecordGuest(lab, leader.name, guest, 'sharedfile', followers[0]!.name);
    await until('the guest to begin', limit_ms, 50, () => watched.begun.at_ms > 0 || null);
    await away(context, lab, watched, what);
  } finally {
    watched.recorder.stop();
  }
}

const cases: readonly Case[] = [
  { name: 'repair-killed', summary: 'its process is killed', nodes: 3, goal_ms: 2_000, strike: killGuest },
  {
    name: 'repair-dead',
    summary: 'its host dies',
    nodes: 5,
    goal_ms: failover_timeout_ms + 3_000,
    evidence: 'horizon',
    strike: labPowerOff,
  },
  {
    name: 'repair-fast',
    summary: 'its host dies, with the fast HA profile',
    nodes: 5,
    goal_ms: 10_000,
    profile: 'fast',
    evidence: 'horizon',
    strike: labPowerOff,
  },
  {
    name: 'repair-off',
    summary: 'its host dies, and is known to be off',
    nodes: 5,
    goal_ms: 6_000,
    evidence: 'power',
    strike: labPowerOff,
  },
  {
    name: 'repair-released',
    summary: 'all agents of its host hang, it cannot be held, and the keeper signs its release',
    nodes: 3,
    goal_ms: 6_000,
    evidence: 'released',
    strike: hangAgents,
  },
];

/** One benchmark for each case. */
export const repairs: readonly Figure[] = cases.map((what) => ({
  name: what.name,
  summary: `a guest is away: ${what.summary}`,
  root: true,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  run: (context) => withLab((lab) => run(context, lab, what), 'kvm', undefined, what.nodes),
}));
