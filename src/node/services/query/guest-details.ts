/**
 * The query fields that only an instance's node knows. They are neither in the Raft log nor in the reports
 * that the nodes send with their heartbeats, so a query that reads one asks the nodes of its rows. A node
 * answers without waiting for any guest.
 */

import { wantsCommonCpu } from '../../../config/hypervisors/common-cpu.ts';
import { usesCloudInit } from '../../../config/instances/os-parameters.ts';
import type { GuestDetails } from '../../../drivers/hypervisor/types.ts';
import type { Member } from '../../base/member-types.ts';
import { type Field, field } from './field.ts';
import type { InstanceRow } from './instance-row.ts';
import type { QueryWorld } from './types.ts';

const ask_timeout_ms = 1_000;

/**
 * Reads a value from the details that the guest's node has sent.
 * @param applies False if the instance's parameters show that there is no such value, so the node need not be
 * asked.
 */
function detail(row: InstanceRow, applies: boolean, read: (details: GuestDetails) => unknown): unknown {
  if (!applies) return null;
  const { uuid, primary_node } = row.instance;
  return row.ofGuest(() => {
    const details = row.context.guestDetails?.(primary_node)?.get(uuid);
    return details && read(details);
  });
}

export const guest_detail_fields: readonly Field<InstanceRow>[] = [
  field(
    'guest_addresses',
    'GuestAddresses',
    'other',
    'IP addresses that the guest agent reports (needs use_guest_agent)',
    (row) => detail(row, row.hvparams['use_guest_agent'] === true, ({ addresses }) => addresses),
    { live: true },
  ),
  field(
    'boot_addresses',
    'BootAddresses',
    'other',
    'IP addresses that cloud-init printed on the serial console when the guest booted on its current node',
    (row) => detail(row, usesCloudInit(row.instance.osparams), ({ boot }) => boot?.addresses ?? null),
    { live: true },
  ),
  field(
    'boot_finished',
    'BootFinished',
    'bool',
    'Whether the serial console of a guest with cloud-init shows that it has booted on its current node',
    (row) => detail(row, usesCloudInit(row.instance.osparams), ({ boot }) => boot?.finished ?? null),
    { live: true },
  ),
  field(
    'oper_cpu_type',
    'CPUModel',
    'text',
    'CPU model of the running guest, if its cpu_type is common',
    (row) => detail(row, wantsCommonCpu(row.hvparams), ({ cpu_type }) => cpu_type),
    { live: true },
  ),
  field(
    'oper_hardware',
    'Hardware',
    'other',
    'Virtual hardware of the running guest, if hardware_profile or disk_iothreads is set',
    (row) => {
      const applies = Boolean(row.hvparams['hardware_profile'] || row.hvparams['disk_iothreads']);
      return detail(row, applies, ({ hardware }) => hardware ?? null);
    },
    { live: true },
  ),
];

/**
 * Asks nodes for the details of their guests.
 * @param nodes The UUIDs of the nodes.
 */
export async function surveyGuests(
  { mesh, state }: Pick<Member, 'mesh' | 'state'>,
  nodes: ReadonlySet<string>,
): Promise<NonNullable<QueryWorld['guestDetails']>> {
  const answers = new Map<string, ReadonlyMap<string, GuestDetails>>();
  const asked = state.list('nodes').filter(({ uuid }) => nodes.has(uuid));
  await Promise.all(
    asked.map(async ({ uuid, member }) => {
      // The fields have no data if the node is slow or runs an older release.
      const found = await mesh
        .call(member, 'guest.details', {}, { timeout_ms: ask_timeout_ms })
        .catch(() => []);
      answers.set(uuid, new Map(found.map((details) => [details.uuid, details])));
    }),
  );
  return (node) => answers.get(node);
}

/** Returns the first address that the guest itself reports. */
export function reportedAddress(row: InstanceRow): unknown {
  const reports = row.hvparams['use_guest_agent'] === true || usesCloudInit(row.instance.osparams);
  return detail(row, reports, ({ addresses, boot }) => addresses?.[0] ?? boot?.addresses[0] ?? null);
}
