/** Measures how long a snapshot pauses a guest, both as the guest sees it and as Skein reports it. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../cli/lab/lab.ts';
import { SnapshotLab } from '../test/hosts/support/snapshot-lab.ts';
import { useXfs } from '../test/hosts/support/xfs.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const goal = { kind: 'below', value: 200 } as const;

/**
 * The longest time between two lines of the console while `act` runs. The undisturbed guest writes one every
 * 55 ms.
 */
async function longestGap(console_log: string, act: () => Promise<unknown>): Promise<number> {
  let [size, since_ms, longest_ms] = [statSync(console_log).size, performance.now(), 0];
  const timer = setInterval(() => {
    longest_ms = Math.max(longest_ms, performance.now() - since_ms);
    const now = statSync(console_log).size;
    if (now !== size) [size, since_ms] = [now, performance.now()];
  }, 2);
  await act().finally(() => clearInterval(timer));
  return longest_ms;
}

async function measure(context: BenchContext, lab: Lab): Promise<void> {
  const { leader } = await settled(lab);
  const s = new SnapshotLab(lab, leader.name);
  await s.add('web1', 'file', leader.name);
  const console_log = join(leader.run_dir, 'kvm', 'web1', 'console.log');
  await s.run('snapshot create web1 warm-up');
  const method = String((await s.snapshots('web1'))[0]?.method);
  const reported = measureSeries(context, `snapshot/${method}: pause`, 'ms', goal);
  const seen = measureSeries(context, `snapshot/${method}: longest gap between writes`, 'ms');
  const whole = measureSeries(context, `snapshot/${method}: command`, 'ms');
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const begun_ms = performance.now();
    seen.add(await longestGap(console_log, () => s.run('snapshot create web1 timed')));
    whole.add(performance.now() - begun_ms);
    reported.add(Number((await s.snapshots('web1'))[1]?.paused_ms));
    await s.run('snapshot remove -f web1 timed');
  }
  reported.emit('as Skein reports it');
  seen.emit('55 ms without a snapshot');
  whole.emit();
}

export const snapshot: Figure = {
  name: 'snapshot',
  summary: 'the pause of a guest with two disks during a snapshot, in the temporary directory and on XFS',
  root: true,
  needs: [['mkfs.xfs', 'xfsprogs']],
  usual_trials: 10,
  async run(context) {
    const once = () => withLab((lab) => measure(context, lab), 'kvm', undefined, 1);
    await once();
    const unmount = useXfs();
    await once().finally(unmount);
  },
};
