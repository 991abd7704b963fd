/** Measures how a large lab recovers from a power failure of a few hosts, and of all hosts. */
import { labPowerOffAll } from '../cli/lab/faults.ts';
import { type Lab, type LabNode, labUp } from '../cli/lab/lab.ts';
import { loadState, saveState } from '../cli/lab/record.ts';
import { horizonMs } from '../src/config/ha/failover-timeout.ts';
import { counted } from '../src/text/quantities.ts';
import { nowMs, until } from './clock.ts';
import { guestsOn, runningInstances, unlessBusy } from './fake-guests.ts';
import type { BenchContext, Goal } from './figure.ts';
import { measureSeries } from './measure.ts';

const repair_timeout_ms = 900_000;
const cold_start_timeout_ms = 1_800_000;

function emitSeconds(
  context: BenchContext,
  name: string,
  since_ms: number,
  goal: Goal | null,
  note: string,
): void {
  const series = measureSeries(context, name, 's', goal);
  series.add((nowMs() - since_ms) / 1000);
  series.emit(note);
}

/** Waits until these hosts run all of these guests. @throws if a guest runs twice */
async function untilRunning(
  context: BenchContext,
  hosts: readonly LabNode[],
  guests: readonly string[],
  timeout_ms: number,
): Promise<void> {
  let reported_ms = nowMs();
  await until(`${guests.length} guests to run`, timeout_ms, 500, () => {
    context.signal.throwIfAborted();
    const all = hosts.flatMap(guestsOn);
    const running = new Set(all);
    if (running.size < all.length) throw new Error('a guest runs on two hosts');
    const count = guests.filter((name) => running.has(name)).length;
    if (nowMs() - reported_ms > 15_000) {
      reported_ms = nowMs();
      context.say(`${count} of ${guests.length} guests run`);
    }
    return count === guests.length ? true : null;
  });
}

export async function measurePowerLoss(
  context: BenchContext,
  lab: Lab,
  victims: readonly LabNode[],
): Promise<void> {
  const survivors = lab.nodes.filter((node) => !victims.includes(node));
  const { ha } = (await survivors[0]!.call('config.get', {})).cluster;
  const timeout_s = horizonMs(ha, ha) / 1000;
  const guests = victims.flatMap(guestsOn);
  const applied = async (): Promise<number> => (await survivors[0]!.call('status', {})).applied;
  const first_entry = await applied();
  const begun_ms = nowMs();
  await labPowerOffAll(
    lab,
    victims.map(({ name }) => name),
  );
  await untilRunning(context, survivors, guests, repair_timeout_ms);
  emitSeconds(
    context,
    `scale/power loss of ${counted(victims.length, 'host')}`,
    begun_ms,
    { kind: 'below', value: timeout_s + 15 },
    `until their ${guests.length} guests run elsewhere, in ${(await applied()) - first_entry} log entries; the failover timeout is ${timeout_s.toFixed(1)} s`,
  );
}

export async function measureColdStart(context: BenchContext, lab: Lab): Promise<void> {
  const guests = lab.nodes.flatMap(guestsOn);
  await labPowerOffAll(
    lab,
    lab.nodes.map(({ name }) => name),
  );
  for (const node of lab.nodes) saveState(node, { ...loadState(node), power: 'on' });
  const begun_ms = nowMs();
  await labUp({ dir: lab.dir, init: false });
  emitSeconds(context, 'scale/cold start, agents', begun_ms, null, `until all ${lab.nodes.length} answer`);
  await untilRunning(context, lab.nodes, guests, cold_start_timeout_ms);
  await until('the leader to know that all guests run', repair_timeout_ms, 1_000, () =>
    unlessBusy(async () => ((await runningInstances(lab.nodes[0]!)) === guests.length ? true : null)),
  );
  emitSeconds(context, 'scale/cold start, guests', begun_ms, null, `until all ${guests.length} run again`);
}
