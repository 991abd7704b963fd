/**
 * Measures how much the costliest requests delay lease renewals and an administrator's `instance list`,
 * compared with the same cluster when idle.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { labProgram } from '../../cli/lab/host.ts';
import type { Lab, LabNode } from '../../cli/lab/lab.ts';
import { awaitRemoteApi } from '../../cli/lab/web.ts';
import { agentPid } from '../../test/cluster/support.ts';
import { nowMs, sleep } from '../clock.ts';
import type { BenchContext, Figure, Goal, Measurement } from '../figure.ts';
import { measureSeries } from '../measure.ts';
import { settled, withLab } from '../skein-lab.ts';
import { instance_count } from './case.ts';
import { favorAgents, watchIncidents } from './incidents.ts';
import { addInstances, cappedDaemon } from './large-cluster.ts';
import { Load } from './load.ts';
import { type Period, peakMemoryMib, readDelays } from './probe-records.ts';

const rest_ms = 10_000;

async function measureLists(
  context: BenchContext,
  leader: LabNode,
  when: string,
  goal: Goal | null,
): Promise<void> {
  const times = measureSeries(context, `requests/instance list ${when}`, 'ms', goal);
  const options = { env: { ...process.env, SKEIN_SOCKET: leader.socket }, maxBuffer: 64 << 20 };
  for (let round = 0; round < context.trials; round++) {
    const begun_ms = nowMs();
    const { stdout } = await promisify(execFile)(labProgram('skein'), ['instance', 'list'], options);
    times.add(nowMs() - begun_ms);
    if (stdout.split('\n').length < instance_count) throw new Error('the list is incomplete');
    await sleep(500);
  }
  times.emit('the whole command');
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  function emit(
    name: string,
    unit: Measurement['unit'],
    value: number,
    below: number | null,
    note = '',
  ): void {
    const series = measureSeries(
      context,
      `requests/${name}`,
      unit,
      below ? { kind: 'below', value: below } : null,
    );
    series.add(value);
    series.emit(note);
  }
  const { leader } = await settled(lab);
  const { ha } = (await leader.call('config.get', {})).cluster;
  await awaitRemoteApi(lab);
  favorAgents(lab);
  await addInstances(lab, leader);
  const load = await Load.open(lab, leader);
  const incidents = await watchIncidents(lab);
  await measureLists(context, leader, 'at rest', null);
  const rest: Period = { from_ms: Date.now() + 1_000, to_ms: Date.now() + rest_ms };
  await sleep(rest_ms);
  await load
    .run(async (sendMix) => {
      const done = new AbortController();
      const goal: Goal = { kind: 'below', value: 2_000, worst_too: true };
      const lists = sleep(2_000).then(() => measureLists(context, leader, 'under load', goal));
      await Promise.all([sendMix(done.signal), lists.finally(() => done.abort())]);
    })
    .finally(() => load.close());

  const delaysIn = readDelays(lab.nodes, ha);
  const idle = delaysIn(rest);
  const cases = load.results.map((result) => ({ title: result.title, ...delaysIn(result) }));
  const worst = (key: keyof typeof idle) => cases.reduce((a, b) => (b[key] > a[key] ? b : a));
  const [late, blocked, busy] = [worst('renewal_ms'), worst('blocked_ms'), worst('cpu_ms')];
  emit('slowest renewal at rest', 'ms', idle.renewal_ms, null, 'the leader collects renewals for 400 ms');
  emit('slowest renewal under load', 'ms', late.renewal_ms, null, late.title);
  emit('longest delay of a renewal', 'ms', late.renewal_ms - idle.renewal_ms, 250, 'the difference');
  emit('longest block of an event loop', 'ms', blocked.blocked_ms, null, blocked.title);
  emit('most CPU time in one turn', 'ms', busy.cpu_ms, null, busy.title);
  emit('peak memory of the leader', 'MiB', peakMemoryMib(agentPid(lab, leader.name)), null);
  const found = await incidents();
  emit('elections, pauses and restarts', 'count', found.length, 1, found[0] ?? `in ${cases.length} cases`);
}

export const request_load: Figure = {
  name: 'requests',
  summary: `leases and instance list while the leader of ${instance_count} instances gets the costliest requests`,
  root: false,
  needs: [],
  usual_trials: 10,
  run: (context) =>
    withLab((lab) => measure(context, lab), 'fake', false, 3, cappedDaemon(labProgram('skeind'))),
};
