import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Change } from '../../../../config/api.ts';
import type { Command } from '../../../../config/commands.ts';
import { createState } from '../../../../config/store/state.ts';
import { instanceAdd, stateWith, three_nodes } from '../../../../config/testing/fixtures.ts';
import { clusterSet, overlayAdd } from '../../../../config/testing/guest-networks.ts';
import type { HostFacts } from '../../../../drivers/host/host-facts.ts';
import type { ProbeWorld } from '../probe.ts';
import { createSettingsProbe } from './settings.ts';

interface Mistake {
  readonly commands?: readonly Command[];
  readonly accel?: 'tcg';
  readonly facts?: Partial<HostFacts>;
  /** For each table, the fields to change in all its objects. */
  readonly state?: Readonly<Record<string, object>>;
}

const lacking = (name: string): Partial<HostFacts> => ({
  exists: (path) => !path.endsWith(name) && !path.endsWith('watchdog'),
});

/** The problems that are reported at once, and those after a minute. */
async function problemsOf(mistake: Mistake): Promise<readonly string[]> {
  const entries = [
    ...stateWith(...three_nodes, instanceAdd('web', 'file'), ...(mistake.commands ?? [])).entries(),
  ];
  const state = createState();
  state.load(
    1,
    entries.map(
      (entry) => ({ ...entry, value: { ...entry.value, ...mistake.state?.[entry.table] } }) as Change,
    ),
  );
  const facts = {
    ...lacking('nothing'),
    hasInterface: (name: string) => name !== 'gone',
    forwards: () => false,
    lacksFreezer: () => false,
    guestLimits: () => [],
    isWatchdogDisabled: () => false,
    ...mistake.facts,
  };
  const kvm = { accelerator: () => ({ accel: mistake.accel ?? 'kvm' }) };
  let now_ms = 0;
  const probe = createSettingsProbe({
    state,
    node_uuid: state.list('nodes')[0]!.uuid,
    env: { now_ms: () => now_ms },
    options: { data_dir: '/data' },
    measures: { facts, isProgram: async () => false },
    drivers: { hooks: { list: async () => [] }, hypervisors: new Map([['kvm', kvm]]) },
  } as unknown as ProbeWorld)!;
  const run = async (): Promise<string> => (await probe.run(false)).map(({ id }) => id).join();
  const first = await run();
  now_ms = 60_000;
  return [first, await run()];
}

const master_ip = '192.0.2.9';
const routed = {
  hypervisor: 'kvm',
  nics: [{ ip: '192.0.2.8', network: null, nicparams: { mode: 'routed', link: '' } }],
};
const cases: readonly (readonly [what: string, mistake: Mistake, at_once: string, later?: string])[] = [
  ['a healthy host', {}, ''],
  ['a missing master interface', { state: { cluster: { master_ip, master_netdev: 'gone' } } }, 'master-ip'],
  [
    'a missing master script',
    { state: { cluster: { master_ip, use_external_mip_script: true } } },
    'master-ip',
  ],
  [
    'a missing out-of-band script',
    { state: { nodes: { ndparams: { oob_program: '/oob' } } } },
    'out-of-band',
  ],
  ['a missing uplink', { state: { nodes: { ndparams: { ovs: true, ovs_link: 'gone' } } } }, 'switch'],
  ['a routed NIC without forwarding', { state: { instances: routed } }, 'forwarding/4'],
  [
    'emulation in a group that has KVM',
    {
      accel: 'tcg',
      state: { cluster: { enabled_hypervisors: ['kvm'] }, nodes: { cpu_support: [{ accel: 'kvm' }] } },
    },
    'kvm',
  ],
  [
    'emulation in a group without KVM',
    { accel: 'tcg', state: { cluster: { enabled_hypervisors: ['kvm'] } } },
    '',
  ],
  [
    'a lost KVM device',
    { facts: lacking('kvm'), state: { cluster: { enabled_hypervisors: ['kvm'] } } },
    'kvm',
  ],
  ['a host that needs no IPv6', { facts: lacking('ipv6') }, ''],
  [
    'an IPv6 network on a host without IPv6',
    {
      facts: lacking('ipv6'),
      commands: [clusterSet({ feature_level: 4 }), overlayAdd('six', { network6: 'fd00::/64' })],
    },
    'ipv6',
  ],
  ['a lost key', { facts: lacking('identity.key') }, 'identity'],
  ['no cgroups', { facts: { lacksFreezer: () => true } }, 'freezer'],
  ['a lost watchdog', { facts: { exists: () => true } }, '', 'watchdog'],
  ['a disabled watchdog', { facts: { exists: () => true, isWatchdogDisabled: () => true } }, ''],
  ['outdated hooks', { state: { nodes: { hooks: ['instance-add-pre'] } } }, '', 'hooks'],
];

for (const [what, mistake, at_once, later = at_once] of cases)
  test(`${what} is reported as ${later || 'no problem'}`, async () => {
    assert.deepEqual(await problemsOf(mistake), [at_once, later]);
  });

test('a resource limit that guests inherit is reported', async () => {
  assert.deepEqual(await problemsOf({ facts: { guestLimits: () => ['LimitAS'] } }), ['limits', 'limits']);
});
