/**
 * Measures how much data is sent to a secondary replica that was unreachable for ten seconds, compared with
 * how much the guest wrote (test/long/apart.ts).
 */
import type { Lab } from '../cli/lab/lab.ts';
import { addRecordGuest, old_data_mib, recorderOf } from '../test/long/add-record-guest.ts';
import { apart, most_excess_bytes } from '../test/long/apart.ts';
import { mirrored } from '../test/long/record-world.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const mib = 1 << 20;

async function run(context: BenchContext, lab: Lab): Promise<void> {
  const { leader, followers } = await settled(lab);
  const goal = { kind: 'below', value: most_excess_bytes / mib, worst_too: true } as const;
  const sent = measureSeries(context, 'resync/sent by the gate', 'MiB');
  const excess = measureSeries(context, 'resync/more than the guest wrote', 'MiB', goal);
  const recorder = recorderOf(lab, mirrored);
  try {
    await addRecordGuest(lab, leader.name, mirrored, 'mirror', followers.map(({ name }) => name).join(':'));
    for (let round = 1; round <= context.trials; round += 1) {
      context.signal.throwIfAborted();
      const { written_bytes, sent_bytes } = await apart(lab, recorder);
      sent.add(sent_bytes / mib);
      excess.add((sent_bytes - written_bytes) / mib);
      context.say(`apart ${round}: ${written_bytes} bytes written, ${sent_bytes} sent`);
    }
  } finally {
    recorder.stop();
  }
  sent.emit(`the disk has ${old_data_mib} MiB that did not change`);
  excess.emit('from the cut until both copies count');
}

export const resync: Figure = {
  name: 'resync',
  summary: 'what is sent to a second copy after 10 s apart',
  root: true,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  run: (context) => withLab((lab) => run(context, lab), 'kvm'),
};
