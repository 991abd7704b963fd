/**
 * The faults of test/long/rbd-rounds.ts. Each may leave hosts off, cut or frozen; they are healed afterwards.
 */
import assert from 'node:assert/strict';
import { labCut, labFreeze, labPowerOff } from '../../cli/lab/faults.ts';
import { signalProcess } from '../../cli/lab/proc.ts';
import { killAgent, leaderOf, othersThan, sleep, submit, waitForJob, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import type { CephLab } from '../hosts/support/ceph-lab.ts';
import type { Judge } from './recorder.ts';

export const guest = 'rec';

export interface RbdRound extends CephLab {
  readonly judge: Judge;
  /** The node that runs the guest. */
  readonly home: string;
  readonly random: () => number;
}

/**
 * Injects a fault. In the result, `failover_ms` is the time from the fault until the guest ran on another
 * node.
 */
type Fault = (round: RbdRound) => Promise<{ readonly failover_ms?: number; readonly detail?: string }>;

async function loseHome({ lab, ceph, judge, home }: RbdRound, fault: () => unknown): Promise<number> {
  const [known, starts] = [await ceph.blocklist(), judge.starts];
  const begun_ms = performance.now();
  await fault();
  await waitUntil(() => judge.starts > starts, 'the guest to start elsewhere', 180_000, 20);
  const failover_ms = performance.now() - begun_ms;
  const added = Object.keys(await ceph.blocklist()).filter((address) => !(address in known));
  assert.ok(
    added.some((address) => address.startsWith(`${lab.node(home).address}:`)),
    'the old client is not blocklisted',
  );
  return failover_ms;
}

/**
 * Freezes the host, and after the failover resumes the old guest without its keeper. Only Ceph then keeps
 * that guest from writing.
 */
const frozenHost: Fault = async (round) => {
  const { lab, judge, home } = round;
  const failover_ms = await loseHome(round, () => labFreeze(lab, home));
  await waitUntil(() => judge.by !== home, 'a record from the new guest');
  const [late, errors] = [judge.late, judge.errors];
  // The old guest may still report the one record that it had written when it froze.
  judge.excused.add(home);
  for (const process of guestProcesses(lab, guest))
    if (process.node === home) signalProcess(process, 'SIGCONT');
  await waitUntil(
    () => judge.errors > errors || judge.late > late + 1,
    'the old guest to try a write',
    120_000,
  );
  assert.ok(judge.late <= late + 1, 'the old guest could still write');
  return { failover_ms, detail: 'the old guest got write errors' };
};

const leaderKilled: Fault = async ({ lab, home, random }) => {
  const leader = await leaderOf(lab);
  const move = { instance_name: guest, target_node: othersThan(lab, home)[0]! };
  const jobs = [
    { OP_ID: 'OP_INSTANCE_MIGRATE', ...move },
    { OP_ID: 'OP_INSTANCE_FAILOVER', ...move, shutdown_timeout: 0 },
    {
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: 'extra',
      mode: 'create',
      no_install: true,
      start: false,
      disk_template: 'rbd',
      disks: [{ size: 8 }, { size: 8 }],
      nics: [],
      pnode: leader,
      ignore_ipolicy: true,
      beparams: { memory: 16 },
    },
  ] as const;
  const op = jobs[Math.floor(random() * jobs.length)]!;
  const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
  await sleep(random() * 1_200);
  await killAgent(lab, leader);
  const { status } = await waitForJob(lab, othersThan(lab, leader)[0]!, job);
  return { detail: `${op.OP_ID} ended with ${status}` };
};

export const faults: Readonly<Record<string, Fault>> = {
  'power loss': async (round) => ({
    failover_ms: await loseHome(round, () => labPowerOff(round.lab, round.home)),
  }),
  'cut link': async (round) => ({ failover_ms: await loseHome(round, () => labCut(round.lab, round.home)) }),
  'frozen host': frozenHost,
  'leader killed in a job': leaderKilled,
};
