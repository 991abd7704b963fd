/** How a fake node in tests handles the remote calls (verbs) on the host itself. */

import { NodeCallError } from '../../types.ts';
import { type FakeCall, type FakeVerbs, nodeOf } from '../fake-node.ts';

/** The health that every fake BMC reports for its host. */
const health = [
  ['fan', 'OK'],
  ['disk', 'WARNING'],
  ['psu', 'CRITICAL'],
];

function switchPower({
  state,
  nodes,
  clock,
  apply,
  stuck,
  unpowered,
  uuid,
  verb,
  args,
}: FakeCall<'node.reboot' | 'node.oob'>): unknown {
  const target = state.get('nodes', verb === 'node.reboot' ? uuid : String(args.node))!;
  if (args.boot !== null && target.boot > Number(args.boot))
    return { rebooted: true, ran: false, payload: null };
  if (args.command === 'power-status')
    return { ran: true, payload: { powered: !unpowered.has(target.uuid) } };
  if (args.command === 'health') return { ran: true, payload: health };
  if (args.command === 'power-off') unpowered.add(target.uuid);
  if (args.command === 'power-on') unpowered.delete(target.uuid);
  if (args.command === 'power-on') return { ran: true, payload: null };
  nodeOf(nodes, target.uuid).guests.clear();
  const time = clock.wall_s();
  if (!stuck.has(target.uuid) && args.command !== 'power-off') {
    const boot = target.boot + 1;
    clock.after(5_000, () => apply({ type: 'node-boot', time, uuid: target.uuid, boot }));
  }
  return { rebooted: false, ran: true, payload: null };
}

export const host_verbs = {
  'node.check-certificate': () => ({ problem: '' }),
  'node.certificate': () => ({ given: '' }),
  'node.report-machines': () => ({ failed: [] }),
  'node.flush'({ state, node }) {
    node.flushed = state.get('cluster', 'cluster')?.feature_level ?? 0;
    return node.forwarding === undefined ? true : { forwarding: node.forwarding };
  },
  'node.check': ({ node, args }) => ({
    problems: node.problems ?? [],
    free_memory_mib: 4096,
    ...(args.os === 'untrusted' && { os_untrusted: true }),
  }),
  'device.list': ({ args }) =>
    args.addresses.map((address) => ({
      address,
      functions: [{ address, id: '1af4:1041' }],
      model: 'PCI device',
      driver: '',
      is_bound: false,
      is_unique: false,
      member: null,
      problem: null,
    })),
  'node.verify': ({ state, clock, node }) => ({
    guests: [...node.guests].map(([name, epoch]) => ({
      name,
      epoch,
      uuid: state.find('instances', `name ${name}`)[0]?.uuid ?? name,
      state: 'running',
    })),
    orphan_files: [],
    missing_disks: [],
    applied_index: state.index,
    state_hash_at: { index: 1, hash: 'aa' },
    version: '0.1.0',
    wall_time: clock.wall_s(),
    hypervisors: { fake: { available: true, reason: '' }, lxc: { available: true, reason: '' } },
    free_mib: { memory: 4096 },
  }),
  'node.reboot': switchPower,
  'node.oob': switchPower,
  'node.fence-test'({ state, clock, apply, stuck, uuid, args }) {
    const { boot, watchdog } = state.get('nodes', uuid)!;
    if (boot > Number(args.boot)) return null;
    if (stuck.has(uuid)) throw new NodeCallError('failed', 'the watchdog did not reset this host');
    const time = clock.wall_s();
    const { identity, timeout_ms, time_only } = watchdog!;
    const test = { identity, timeout_ms, boot, lived_ms: timeout_ms };
    clock.after(5_000, () => {
      apply({ type: 'node-boot', time, uuid, boot: boot + 1 });
      const found = { identity, timeout_ms, time_only, test };
      apply({ type: 'node-watchdog', time, uuid, boot: boot + 1, watchdog: found });
    });
    return null;
  },
  'burnin.directory': ({ args }) => ({ location: `/var/lib/skein/burnin/${String(args.run)}` }),
  'burnin.disconnect': () => null,
  'node.restricted': ({ uuid, args }) => ({ output: `${String(args.command)} on ${uuid}\n` }),
  'node.hooks'({ failing_hooks, args }) {
    const fails = failing_hooks.has(`${String(args.hook)}-${String(args.phase)}`);
    return { scripts: [{ script: 'check', problem: fails ? 'no room' : '' }] };
  },
  'node.lacks-addresses': ({ args }) => (args.ips as string[]).filter((ip) => ip === '192.0.2.99'),
  'node.look-up'({ args }) {
    // The name selects the result of the lookup: `alias`, `taken` and `unknown` are special.
    const full_name = `${args.name === 'alias' ? 'other' : args.name}.example.org`;
    const in_use = args.probe === true && ['taken', '192.0.2.66'].includes(String(args.name));
    return args.name === 'unknown' ? null : { full_name, address: '192.0.2.77', in_use };
  },
  'switch.check'({ args }) {
    const { wanted } = args;
    return { problem: wanted.links.includes('used') ? 'the interface is in use' : null };
  },
  'pool.check': ({ node }) => ({ problem: node.problems?.[0] ?? null, marked: false }),
  'space.measure': () => ({ location: '/srv', total_mib: 1 << 20, free_mib: 1 << 19 }),
  'pool.overlap': () => ({ problem: null }),
  'pool.mark': () => null,
  'pool.unmark': () => null,
  'switch.create': () => null,
  'node.storage': () => ({ size: 1000, used: 10, free: 900 }),
  'test.secrets': ({ args }) => ({ found: Object.keys(args.secrets as object) }),
  'test.delay': () => null,
} satisfies Partial<FakeVerbs>;
