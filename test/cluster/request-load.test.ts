/**
 * The costliest permitted request of every method and route harms neither the leader nor its guests
 * (bench/request-load).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stopped } from '../../bench/request-load/case.ts';
import { favorAgents, watchIncidents } from '../../bench/request-load/incidents.ts';
import { addInstances, cappedDaemon, heap_cap_mib } from '../../bench/request-load/large-cluster.ts';
import { type CaseResult, Load } from '../../bench/request-load/load.ts';
import { peakMemoryMib, readDelays } from '../../bench/request-load/probe-records.ts';
import { awaitRemoteApi } from '../../cli/lab/web.ts';
import { installed } from './installation.ts';
import { agentPid, cliOk, type Lab, leaderOf, sleep, withLab } from './support.ts';

const mix_ms = 10_000;
/** Buffers, threads and code are outside of the heap. */
const resident_cap_mib = heap_cap_mib + 256;

function mistakesOf({ title, expect, outcomes }: CaseResult): readonly string[] {
  const failed = outcomes.find(({ code }) => ['broken', 'internal', '500'].includes(code));
  if (failed) return [`${title}: ${failed.code}: ${failed.text}`];
  if (outcomes.some(({ code }) => expect.includes(code))) return [];
  return [`${title}: no caller got ${expect.join(' or ')}: ${outcomes[0]?.text}`];
}

/** An administrator still gets the whole list while the others send their costliest requests. */
async function listDuring(
  lab: Lab,
  node: string,
  sendMix: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const signal = AbortSignal.timeout(mix_ms);
  async function list(): Promise<void> {
    while (!signal.aborted) {
      await sleep(2_000);
      const begun_ms = Date.now();
      assert.ok((await cliOk(lab, node, ['instance', 'list'])).includes(stopped));
      console.log(`instance list took ${Date.now() - begun_ms} ms`);
    }
  }
  await Promise.all([sendMix(signal), list()]);
}

test('no request causes an election, a pause or a restart', { timeout: 1_100_000 }, async (t) => {
  const lab = await withLab(t, {
    lease: 'default',
    namespaces: false,
    daemon: cappedDaemon(installed('skeind')),
  });
  const leader = lab.node(await leaderOf(lab));
  await awaitRemoteApi(lab);
  favorAgents(lab);
  await addInstances(lab, leader);
  const load = await Load.open(lab, leader);
  t.after(() => load.close());
  const { ha } = (await leader.call('config.get', {})).cluster;
  load.onResult = (result) => {
    const { cpu_ms, renewal_ms } = readDelays(lab.nodes, ha)(result);
    const took_ms = result.to_ms - result.from_ms;
    const figures = `longest turn ${cpu_ms.toFixed(0)} ms of CPU time, slowest renewal ${renewal_ms.toFixed(0)} ms`;
    if (took_ms > 2_000 || cpu_ms > 100 || renewal_ms > 600)
      console.log(`${result.title}: ${took_ms} ms, ${figures}`);
    for (const mistake of mistakesOf(result)) console.log(mistake);
  };
  const incidents = await watchIncidents(lab);

  // Incidents are checked first, because an incident explains more than the request that it made fail.
  const failure = await load
    .run((sendMix) => listDuring(lab, leader.name, sendMix))
    .catch((error: Error) => error);
  assert.deepEqual(await incidents(), [], `the last case was ${load.results.at(-1)?.title}`);
  assert.ifError(failure);
  assert.deepEqual(load.results.flatMap(mistakesOf), []);
  for (const { name } of lab.nodes) {
    const peak_mib = peakMemoryMib(agentPid(lab, name));
    t.diagnostic(`${name} used ${Math.round(peak_mib)} MiB at most`);
    assert.ok(peak_mib < resident_cap_mib, `${name} used ${peak_mib} MiB`);
  }
});
