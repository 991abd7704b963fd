/**
 * The CPU time that collecting the figures of 50 guests costs. The agent's sampler and history run in this
 * process, against real QEMU processes with two vCPUs and a disk each. Those are paused, and what they use
 * without queries is subtracted.
 */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { readHostCounters, readProc } from '../src/drivers/host/host-counters.ts';
import { createKvmDriver, type KvmDriver } from '../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { createLocalProcessKeeper } from '../src/drivers/process/testing/local-process-keeper.ts';
import { guestSpec } from '../src/drivers/testing/guest-spec.ts';
import { Histories } from '../src/node/services/monitor/history.ts';
import { ratesBetween, startSampler } from '../src/node/services/monitor/sampler.ts';
import { instance_series, node_series } from '../src/node/services/monitor/usage-types.ts';
import { createRealEnv } from '../src/runtime/real-env.ts';
import { nowMs, sleep } from './clock.ts';
import type { BenchContext, Figure, Goal } from './figure.ts';
import { measureSeries } from './measure.ts';

const usual_guests = 50;
const quick_guests = 5;

/**
 * The CPU time of the processes in ms. It comes from the scheduler's nanosecond counters, because the ticks
 * of /proc/PID/stat are too coarse.
 */
function cpuMs(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `${pid}/task/${id}`));
  return threads.reduce(
    (sum, thread) => sum + Number(readProc(`${thread}/schedstat`).split(' ')[0]) / 1e6,
    0,
  );
}

async function startGuests(driver: KvmDriver, dir: string, count: number): Promise<void> {
  for (let nth = 0; nth < count; nth++) {
    const path = join(dir, `disk${nth}`);
    writeFileSync(path, Buffer.alloc(1 << 16));
    const disks = [{ path, mode: 'rw', uuid: randomUUID() }] as const;
    await driver.start(guestSpec({ name: `g${nth}`, uuid: randomUUID(), vcpus: 2, disks }), { paused: true });
  }
}

/** The fraction of a core that the processes use while nothing queries them. */
async function idleShare(pids: readonly number[]): Promise<number> {
  await sleep(2_000);
  const [before_ms, begun_ms] = [cpuMs(pids), nowMs()];
  await sleep(8_000);
  return (cpuMs(pids) - before_ms) / (nowMs() - begun_ms);
}

async function measure(context: BenchContext, driver: KvmDriver): Promise<void> {
  const qemus = (await driver.list()).map(({ pid }) => pid);
  const idle_share = await idleShare(qemus);
  const histories = new Histories();
  const sampler = startSampler({
    env: createRealEnv('bench', 'info'),
    readHost: readHostCounters,
    readGuests: new Map([['kvm', driver.usage]]),
    onStep(time_s, before, now) {
      const { node, guests } = ratesBetween(before, now);
      histories.add('node', node_series, time_s, node);
      for (const [{ uuid }, figures] of guests) histories.add(uuid, instance_series, time_s, figures);
    },
  });

  /**
   * Measures the CPU use for `seconds`.
   * @param poll_s The interval at which a client requests the figures, or null if there is no client.
   */
  async function phase(
    name: string,
    goal: Goal | null,
    seconds: number,
    poll_s: number | null,
  ): Promise<void> {
    const series = measureSeries(context, `collection/${name}`, '%', goal);
    const [qemu_before_ms, own_before, begun_ms] = [cpuMs(qemus), process.cpuUsage(), nowMs()];
    for (let waited_s = 0; waited_s < seconds; waited_s += poll_s ?? seconds) {
      if (poll_s !== null) await sampler.latest().then(({ before, now }) => ratesBetween(before, now));
      await sleep((poll_s ?? seconds) * 1000);
    }
    const { user, system } = process.cpuUsage(own_before);
    const percent = (ms: number): number => (100 * ms) / (nowMs() - begun_ms);
    const [agent, qemu] = [
      percent((user + system) / 1000),
      Math.max(0, percent(cpuMs(qemus) - qemu_before_ms) - 100 * idle_share),
    ];
    const complete = [...(await sampler.latest()).now.guests.values()].filter(
      ({ disks }) => disks[0]?.requests,
    );
    if (complete.length !== qemus.length) throw new Error(`only ${complete.length} guests were measured`);
    series.add(agent + qemu);
    series.emit(`of one core, over ${seconds} s: agent ${agent.toFixed(2)}, QEMU ${qemu.toFixed(2)}`);
  }

  try {
    // The first sample opens the connections.
    await sleep(2_000);
    await phase(`${qemus.length} guests`, { kind: 'below', value: 1 }, context.quick ? 15 : 60, null);
    await phase('the same with skein top', null, context.quick ? 4 : 10, 2);
  } finally {
    sampler.stop();
  }
}

export const collection: Figure = {
  name: 'collection',
  summary: `processor time for collecting the figures of ${usual_guests} guests`,
  root: false,
  needs: [['qemu-system-x86_64', 'qemu-system-x86']],
  async run(context) {
    const dir = mkdtempSync(join(tmpdir(), 'skein-bench-'));
    const keeper = createLocalProcessKeeper();
    try {
      const driver = createKvmDriver({ run_dir: join(dir, 'run'), keeper, network: new Map(), accel: 'tcg' });
      await startGuests(driver, dir, context.quick ? quick_guests : usual_guests);
      await measure(context, driver);
    } finally {
      await keeper.close();
      rmSync(dir, { recursive: true, force: true });
    }
  },
};
