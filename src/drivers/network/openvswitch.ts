/** NIC mode `openvswitch`: a tap as a port of an existing switch, in the VLANs that the NIC names. */
import { DriverError } from '../types.ts';
import { createTapDriver, run, type TapOptions, vlansOf } from './tap.ts';
import type { NetworkDriver, NicLink, NicSpec } from './types.ts';

async function check({ link }: NicLink): Promise<void> {
  const names = (await run('ovs-vsctl', 'list-br')).split('\n').filter((name) => name !== '');
  if (names.includes(link)) return;
  throw new DriverError(
    'not-found',
    `switch "${link}" does not exist (Open vSwitch has: ${names.join(', ') || 'none'})`,
    `create it: ovs-vsctl add-br ${link}; or choose another link`,
  );
}

async function forget(tap: string): Promise<void> {
  await run('ovs-vsctl', '--if-exists', 'del-port', tap);
}

async function attach(tap: string, nic: NicSpec): Promise<void> {
  await check(nic);
  const { untagged, tagged } = vlansOf(nic);
  const columns = [
    ...(untagged === null ? [] : [`tag=${untagged}`]),
    ...(tagged.length === 0 ? [] : [`trunks=${tagged.join(',')}`]),
    // A port with a tag ignores its trunks otherwise.
    ...(untagged !== null && tagged.length > 0 ? ['vlan_mode=native-untagged'] : []),
  ];
  await forget(tap);
  // In one transaction: a port without them is in every VLAN.
  await run('ovs-vsctl', 'add-port', nic.link, tap, ...columns);
  await run('ip', 'link', 'set', 'dev', tap, 'up');
}

/** Creates the driver of NIC mode `openvswitch`. */
export function createOpenvswitchNetworkDriver(options: TapOptions = {}): NetworkDriver {
  return createTapDriver({ mode: 'openvswitch', check, attach, forget }, options);
}
