/**
 * Benchmarks `skein node evacuate` on a node with running guests. The guests write records
 * (test/long/record-guest.ts), and no guest may restart or lose a record. A guest's downtime lasts from its
 * last record on the source to its first record on the target.
 */
import type { Lab } from '../cli/lab/lab.ts';
import { cliOk, rowOf } from '../test/cluster/support.ts';
import { addRecordGuest, recorderOf } from '../test/long/add-record-guest.ts';
import { nowMs } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const guests = 10;
const limit_ms = 600_000;

/** Migrates all guests off a node while they run, and checks that none of them restarts. */
async function drain(context: BenchContext, lab: Lab): Promise<void> {
  const { leader, followers } = await settled(lab);
  let home = followers[0]!.name;
  const silence = measureSeries(context, 'drain/a guest says nothing for', 'ms');
  const took = measureSeries(context, `drain/${guests} guests elsewhere`, 's');
  const names = Array.from({ length: guests }, (_, at) => `drained${at}`);
  const last = new Map<string, { source: string; at_ms: number }>();
  const starts = new Map<string, number>();
  const recorders = names.map((name) =>
    recorderOf(lab, name, (source, word) => {
      const [before, at_ms] = [last.get(name), nowMs()];
      if (word === 'F') starts.set(name, (starts.get(name) ?? 0) + 1);
      if (before && before.source !== source) silence.add(at_ms - before.at_ms);
      last.set(name, { source, at_ms });
    }),
  );
  try {
    for (const name of names) await addRecordGuest(lab, leader.name, name, 'sharedfile', home);
    for (let round = 1; round <= context.trials; round += 1) {
      context.signal.throwIfAborted();
      const next = lab.nodes.find(({ name }) => name !== home)!.name;
      const begun_ms = nowMs();
      await cliOk(lab, leader.name, ['node', 'evacuate', '-f', '--to', next, home], { timeout_ms: limit_ms });
      took.add((nowMs() - begun_ms) / 1000);
      const places = await Promise.all(names.map((name) => rowOf(lab, leader.name, 'instance', name)));
      const left = places.filter((row) => row.pnode !== next || row.status !== 'running');
      if (left.length > 0) throw new Error(`${left.map(({ name }) => name).join(' ')} did not go or run`);
      const lost = recorders.flatMap(({ judge }) => judge.breaches);
      if (lost.length > 0) throw new Error(lost.join('; '));
      const anew = names.filter((name) => starts.get(name) !== 1);
      if (anew.length > 0) throw new Error(`${anew.join(' ')} began anew`);
      context.say(`drained ${round}: ${home} in ${((nowMs() - begun_ms) / 1000).toFixed(1)} s`);
      home = next;
    }
  } finally {
    for (const recorder of recorders) recorder.stop();
  }
  took.emit('`node evacuate`, none begins anew');
  silence.emit('from its last record here to its first there');
}

export const drained: Figure = {
  name: 'drain',
  summary: `a node with ${guests} guests is emptied, and all run on`,
  root: true,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  usual_trials: 5,
  run: (context) => withLab((lab) => drain(context, lab), 'kvm'),
};
