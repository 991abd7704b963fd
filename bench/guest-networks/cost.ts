/**
 * Measures the CPU time that network updates cost a host with 40 guests. The cluster has 4,000 instances in
 * 100 security groups, all in one private network.
 */
import { readFileSync } from 'node:fs';
import { accept, now } from '../../src/config/testing/fixtures.ts';
import { emitRatio, measureSeries } from '../measure.ts';
import { BenchHost, createUnderlay, parent, trials } from './host.ts';

const [local_guests, instances, groups] = [40, 4_000, 100];
const tick_ms = 10;

/**
 * The CPU time of this process and of the programs that it has run. The kernel reports the latter in whole
 * ticks.
 */
function cpuMs(): number {
  const [user = 0, system = 0] = readFileSync('/proc/self/stat', 'utf8')
    .split(') ')[1]!
    .split(' ')
    .slice(13)
    .map(Number);
  const own = process.cpuUsage();
  return (user + system) * tick_ms + (own.user + own.system) / 1_000;
}

async function measureCpu(
  name: string,
  repeats: number,
  goal_ms: number | null,
  act: () => Promise<void>,
): Promise<number> {
  const series = measureSeries(
    parent,
    `guest-networks/${name}`,
    'ms',
    goal_ms === null ? null : { kind: 'below', value: goal_ms },
  );
  for (let round = 0; round < trials; round += 1) {
    const before_ms = cpuMs();
    for (let n = 0; n < repeats; n += 1) await act();
    series.add((cpuMs() - before_ms) / repeats);
  }
  return series.emit('CPU time, including that of programs');
}

await createUnderlay();
const host = new BenchHost(1, true);
const rulesOf = (group: number, port: number): string[] => [
  `in tcp ${port}`,
  `in tcp 22 from group:g${Math.max(0, group - 1)}`,
];
for (let group = 0; group < groups; group += 1) host.addGroup(`g${group}`, rulesOf(group, 80));

let count = 0;
async function growTo(total: number): Promise<number> {
  for (; count < total; count += 1) {
    host.addInstance(count, count < local_guests ? 1 : 2 + (count % 2), { firewall: `g${count % groups}` });
    if (count < local_guests) await host.startGuest(count);
  }
  await host.update();
  return measureCpu(`idle check every 2 s, ${total} instances`, 40, null, () => host.networks.repair());
}

const few_ms = await growTo(local_guests);
const many_ms = await growTo(instances);
emitRatio(parent, 'guest-networks/growth of the idle cost', many_ms / few_ms, { kind: 'below', value: 1.2 });

let port = 1_000;
await measureCpu('one changed rule', 5, 50, () => {
  accept(host.state, {
    type: 'security-group-set',
    time: now,
    name: 'g1',
    changes: { allow: rulesOf(1, port++) },
  });
  return host.update();
});
await measureCpu('one new instance on another host', 5, 50, () => {
  host.addInstance(count++, 2, { firewall: 'g1' });
  return host.update();
});

// The worst case: every rule has its own peers and ports, and every group has the maximum number of rules.
const largest = Array.from({ length: 16 }, (_, group) => `large${group}`);
for (const [group, name] of largest.entries()) {
  const rule = (at: number): string =>
    `in tcp ${1_000 + at},${2_000 + group} from 10.${group}.${at}.1,10.${group}.${at}.9,fd00:${group}:${at}::1,fd00:${group}:${at}::9`;
  host.addGroup(
    name,
    Array.from({ length: 256 }, (_, at) => rule(at)),
  );
}
await measureCpu('the start of a NIC with the most rules', 1, 2_000, () => {
  host.addInstance(count, 1, { firewall: largest.toSorted().join('+') });
  return host.startGuest(count++);
});
