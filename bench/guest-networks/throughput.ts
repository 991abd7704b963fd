/**
 * Measures the throughput of one TCP stream between two guests. The guests are network namespaces, so no
 * hypervisor hides the cost of the path between them.
 */
import { host_network } from '../../src/drivers/network/namespace.ts';
import { until } from '../clock.ts';
import { emitRatio, measureSeries } from '../measure.ts';
import { addressOf, BenchHost, createUnderlay, guestOf, parent, trials } from './host.ts';

const checked = { link: 'br1', source_check: true };
/** In case N, guest 2N on node 1 is the client, and guest 2N + 1 is the server. */
const cases = [
  { name: 'unfiltered', node: 1, client: { link: 'br0' }, server: { link: 'br0' } },
  { name: '100 rules', node: 1, client: { link: 'br0' }, server: { link: 'br0', firewall: 'many' } },
  { name: 'VXLAN made by hand', node: 2, client: { link: 'br1' }, server: { link: 'br1' } },
  { name: 'private network', node: 2, client: {}, server: {} },
  // A private network also checks source addresses. This case separates that cost from the cost of the
  // tunnel.
  { name: 'VXLAN made by hand with source checks', node: 2, client: checked, server: checked },
];

async function setUp(own: 1 | 2): Promise<void> {
  // Most hosts have not loaded br_netfilter, which would slow down the cases without Skein.
  await host_network.sysctl({ 'net/bridge/bridge-nf-call-iptables': 0 });
  await host_network.batch('ip', [
    'link add br0 up type bridge',
    'link add br1 up type bridge',
    `link add manual up mtu 1450 master br1 type vxlan id 1 remote 192.0.2.${13 - own} dstport 4789`,
  ]);
  const host = new BenchHost(own, false);
  host.addGroup('many', [
    ...Array.from({ length: 99 }, (_, n) => `in tcp ${1_000 + n} from 10.20.${n}.0/24`),
    'in tcp 5201',
  ]);
  for (const [index, { node, client, server }] of cases.entries()) {
    host.addInstance(2 * index, 1, client);
    host.addInstance(2 * index + 1, node, server);
    if (own === 1) await host.startGuest(2 * index);
    if (own === node) await host.startGuest(2 * index + 1);
  }
  await host.update();
}

async function megabitsPerSecond(index: number): Promise<number> {
  const [client, server] = [guestOf(2 * index), guestOf(2 * index + 1)];
  // On one core, the result does not depend on where the scheduler puts the two ends.
  const served = server.run(['iperf3', '--server', '--one-off', '--affinity', '0']);
  await until('iperf3 to listen', 5_000, 10, async () => (await server.run(['ss', '-Hltn'])) || null);
  const report = await client.run([
    'iperf3',
    '--json',
    '--time',
    '1',
    '--affinity',
    '0',
    '--client',
    addressOf(2 * index + 1),
  ]);
  await served;
  return JSON.parse(report).end.sum_received.bits_per_second / 1e6;
}

async function measure(): Promise<void> {
  const far = await createUnderlay();
  await far.run([process.execPath, import.meta.filename, 'far']);
  await setUp(1);
  const series = cases.map(({ name }) => measureSeries(parent, `guest-networks/${name}, Mbit/s`, 'count'));
  for (let round = 0; round < trials; round += 1)
    for (const [index, each] of series.entries()) each.add(await megabitsPerSecond(index));
  const medians = series.map((each) => each.emit());
  for (const [ours, baseline] of [
    [1, 0],
    [3, 2],
    [3, 4],
  ] as const) {
    const name = `guest-networks/${cases[ours]!.name} against ${cases[baseline]!.name}`;
    emitRatio(parent, name, medians[ours]! / medians[baseline]!, { kind: 'at-least', value: 0.9 });
  }
}

await (process.argv[2] === 'far' && process.ppid === 1 ? setUp(2) : measure());
