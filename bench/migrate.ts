/**
 * Benchmarks the live migration of a 256 MiB guest on mirrored disks, to its secondary node and back. The
 * guest writes records and memory meanwhile (test/long/record-guest.ts). The benchmark measures the downtime
 * and how long the disks have only one copy, and checks that no record is lost.
 *
 * The goal applies to the downtime seen from outside, which is the longest time between two records. That
 * includes the normal interval of 55 ms. If QEMU emulates the guest, the guest is paused while all its memory
 * is sent, so the bandwidth limit is turned off.
 */
import type { Lab } from '../cli/lab/lab.ts';
import { cliOk, rowOf, submitAndWait } from '../test/cluster/support.ts';
import { addRecordGuest, recorderOf } from '../test/long/add-record-guest.ts';
import { busy_mib } from '../test/long/record-guest.ts';
import { nowMs, sleep, until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';
import { settled, withLab } from './skein-lab.ts';

const guest = 'guest';
const memory_mib = 256;
const limit_ms = 120_000;
const poll_ms = 10;
const stood = /Migrated (\d+) MiB .*downtime ([\d.]+ m?s), plus ([\d.]+ m?s) to resume/;

const millisecondsOf = (text: string): number => Number.parseFloat(text) * (text.endsWith('ms') ? 1 : 1000);

const isRedundant = async (lab: Lab, via: string): Promise<boolean> =>
  (await rowOf(lab, via, 'instance', guest)).mirror === 'in sync';

/** Polls until `ended` is aborted, and returns for how many ms the disks had only one copy. */
async function timeAlone(lab: Lab, via: string, ended: AbortSignal): Promise<number> {
  let alone_ms = 0;
  let looked_ms = nowMs();
  while (!ended.aborted) {
    const redundant = await isRedundant(lab, via);
    const now_ms = nowMs();
    if (!redundant) alone_ms += now_ms - looked_ms;
    looked_ms = now_ms;
    await sleep(poll_ms);
  }
  return alone_ms;
}

async function migrate(context: BenchContext, lab: Lab): Promise<void> {
  const { leader, followers } = await settled(lab);
  const [one, other] = followers.map(({ name }) => name) as [string, string];
  const via = leader.name;
  const memory = measureSeries(context, 'migrate/stands still for its memory', 'ms');
  const still = measureSeries(context, 'migrate/stands still once that is there', 'ms');
  const goal = { kind: 'below', value: 500, worst_too: true } as const;
  const total = measureSeries(context, 'migrate/stands still in all', 'ms', goal);
  const alone = measureSeries(context, 'migrate/not redundant', 'ms');
  let [said_ms, longest_ms] = [0, 0];
  const recorder = recorderOf(lab, guest, () => {
    longest_ms = Math.max(longest_ms, nowMs() - said_ms);
    said_ms = nowMs();
  });
  const writes = (after = recorder.judge.acknowledged) =>
    until('records', limit_ms, 50, () => (recorder.judge.acknowledged > after + 2 ? true : null));
  try {
    await cliOk(lab, via, ['cluster', 'modify', '-H', 'kvm:migration_bandwidth=0']);
    await addRecordGuest(lab, via, guest, 'mirror', `${one}:${other}`, { memory_mib, busy: true });
    for (let round = 1; round <= context.trials; round += 1) {
      context.signal.throwIfAborted();
      await until('both copies in sync', limit_ms, 50, async () =>
        (await isRedundant(lab, via)) ? true : null,
      );
      await writes();
      longest_ms = 0;
      const ended = new AbortController();
      const watched = timeAlone(lab, via, ended.signal);
      const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: guest } as const;
      const job = await submitAndWait(lab, via, op).finally(() => ended.abort());
      if (job.status !== 'success') throw new Error(JSON.stringify(job.ops[0]?.result));
      const said = job.ops[0]!.log.map(([, , , text]) => String(text)).join('\n');
      const [, sent_mib, downtime, resume] = stood.exec(said) ?? [];
      if (downtime === undefined || resume === undefined) throw new Error(`no downtime in ${said}`);
      if (Number(sent_mib) < busy_mib) throw new Error(`${sent_mib} MiB were sent: the guest is not busy`);
      await writes();
      total.add(longest_ms);
      memory.add(millisecondsOf(downtime));
      still.add(millisecondsOf(resume));
      alone.add(await watched);
      context.say(
        `migrated ${round}: silent for ${longest_ms.toFixed(0)} ms, not redundant for ${(await watched).toFixed(0)} ms; ${said.split('\n').at(-1)}`,
      );
    }
    const { breaches, starts } = recorder.judge;
    if (starts > 1) throw new Error(`the guest has booted ${starts} times`);
    if (breaches.length > 0) throw new Error(breaches.join('; '));
  } finally {
    recorder.stop();
  }
  total.emit(`between two records; writes ${busy_mib} of ${memory_mib} MiB all the time`);
  memory.emit('no limit of bandwidth');
  still.emit('the last of its state, the switch, its disks');
  alone.emit('0: redundant all the time');
}

export const migrated: Figure = {
  name: 'migrate',
  summary: 'a guest on mirrored disks goes to its second copy while it writes',
  root: true,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  run: (context) => withLab((lab) => migrate(context, lab), 'kvm'),
};
