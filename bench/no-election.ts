/** Checks that neither a busy machine nor a stalled disk causes an election. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { Lab, LabNode } from '../cli/lab/lab.ts';
import { connectApi } from '../src/node/services/api/api-client.ts';
import { findAgent } from '../test/cluster/support.ts';
import { type Child, startChild } from './child.ts';
import { nowMs, sleep, until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { measureSeries } from './measure.ts';
import { settled, statusOf, submitNoop, withLab } from './skein-lab.ts';

const loops = 4;
const look_every_ms = 1_000;

const stall_ms = 2_000;

/**
 * Delays the next durable write of each thread of the `stalled` agents by 2 s, and returns how long a commit
 * then takes.
 */
async function stalledCommitMs(lab: Lab, leader: LabNode, stalled: readonly LabNode[]): Promise<number> {
  const calls = 'fsync,fdatasync,pwrite64';
  const client = await connectApi(leader.socket);
  const tracers: Child[] = [];
  try {
    for (const { name } of stalled) {
      const pid = findAgent(lab, name)?.pid;
      const inject = `inject=${calls}:delay_enter=${stall_ms * 1000}:when=1`;
      const argv = ['strace', '-qq', '-f', '-p', String(pid), '-e', `trace=${calls}`, '-e', inject];
      tracers.push(await startChild(argv, { namespace: null, log: join(lab.dir, 'strace.log') }));
      await until(
        'strace to attach',
        10_000,
        50,
        () => /^TracerPid:\s+[1-9]/m.test(readFileSync(`/proc/${pid}/status`, 'latin1')) || null,
      );
    }
    await sleep(500);
    const begun_ms = nowMs();
    const committed = submitNoop(client, 30_000);
    // Detach strace after the stall, so that later writes are not delayed too.
    const released = sleep(stall_ms).then(() => Promise.all(tracers.map((tracer) => tracer.end())));
    const [took_ms] = await Promise.all([committed.then(() => nowMs() - begun_ms), released]);
    return took_ms;
  } finally {
    client.close();
    await Promise.all(tracers.map((tracer) => tracer.end()));
  }
}

async function diskStalls(context: BenchContext, lab: Lab): Promise<void> {
  const { leader, followers, status } = await settled(lab);
  const changes = measureSeries(context, 'no-election/changes of term in disk stalls', 'count', {
    kind: 'below',
    value: 1,
  });
  for (const stalled of [[leader], followers, lab.nodes]) {
    const took_ms = await stalledCommitMs(lab, leader, stalled);
    if (took_ms < 0.9 * stall_ms)
      throw new Error(`the disk did not stall: a commit took ${took_ms.toFixed(0)} ms`);
  }
  const last = await settled(lab);
  changes.add((last.status.get(leader.name)?.term ?? 0) - (status.get(leader.name)?.term ?? 0));
  changes.emit(`${stall_ms / 1000} s on the leader, on both followers, and on all three`);
}

export const noElection: Figure = {
  name: 'no-election',
  summary: `changes of term under ${loops} busy loops, and while disks stall`,
  root: true,
  needs: [['strace', 'strace']],
  run: (context) =>
    withLab(async (lab) => {
      await diskStalls(context, lab);
      const { leader, status } = await settled(lab);
      const begun_term = status.get(leader.name)?.term ?? 0;
      const changes = measureSeries(context, 'no-election/changes of term', 'count', {
        kind: 'below',
        value: 1,
      });
      const busy: Child[] = [];
      let seen_term = begun_term;
      let silent = 0;
      let looks = 0;
      try {
        for (let at = 0; at < loops; at++) {
          const log = join(lab.dir, 'busy.log');
          busy.push(await startChild([process.execPath, '-e', 'for (;;);'], { namespace: null, log }));
        }
        for (const end_ms = nowMs() + context.minutes * 60_000; nowMs() < end_ms;) {
          context.signal.throwIfAborted();
          await sleep(look_every_ms);
          for (const node of lab.nodes) {
            const now = await statusOf(node);
            looks += 1;
            if (!now) silent += 1;
            else if (now.term > seen_term) {
              context.say(
                `no-election: ${node.name} is in term ${now.term}, led by ${now.leader || 'nobody'}`,
              );
              seen_term = now.term;
            }
          }
        }
      } finally {
        await Promise.all(busy.map((child) => child.end(100)));
      }
      const last = await settled(lab);
      changes.add((last.status.get(last.leader.name)?.term ?? 0) - begun_term);
      changes.emit(`${context.minutes} min, ${loops} loops; no answer within 1 s: ${silent} of ${looks}`);
    }),
};
