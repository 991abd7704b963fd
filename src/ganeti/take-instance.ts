/**
 * Converts a Ganeti instance to the command that adds it to this cluster. The instance is added stopped, on
 * the same node, with the same UUIDs, addresses and tags.
 */
import { usesDrbd } from '../config/disk-templates.ts';
import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type { Nic, Node, Params } from '../config/model.ts';
import { type TakenDisks, template_after_drbd } from './disks.ts';
import type { GanetiDocument, GanetiInstance } from './document.ts';
import type { Notes } from './notes.ts';
import { sameCdromType, takeBeParams, takeHvParams, takeNicParams, withoutConflicts } from './parameters.ts';
import type { Addition, InstanceAddition } from './trial.ts';

interface Aged {
  readonly uuid: string;
  readonly serial_no: number;
  readonly ctime?: number | null | undefined;
  readonly mtime?: number | null | undefined;
}

/**
 * Returns the serial numbers and timestamps that imported objects keep, by UUID. Some Ganeti objects have no
 * timestamps, and get 0 for "unknown".
 */
export function kept(...objects: readonly Aged[]): NonNullable<Addition['kept']> {
  return Object.fromEntries(
    objects.map(({ uuid, serial_no, ctime, mtime }) => [
      uuid,
      { serial_no, ctime: ctime ?? mtime ?? 0, mtime: mtime ?? ctime ?? 0 },
    ]),
  );
}

/**
 * Returns the PCI slot that the NIC has in Ganeti. Ganeti assigns the slots after the reserved ones first to
 * disks and then to NICs. Disks on a SCSI bus take no slot.
 */
function slotOf(document: GanetiDocument, given: GanetiInstance, index: number): Pick<Nic, 'slot'> {
  if (hypervisorTraits(given.hypervisor)?.params['kvm_pci_reservations'] === undefined) return {};
  const params: Params = { ...document.cluster.hvparams[given.hypervisor], ...given.hvparams };
  const disks = String(params['disk_type'] ?? '').startsWith('scsi-') ? 0 : given.disks.length;
  const slot = Number(params['kvm_pci_reservations'] ?? 12) + disks + index;
  return slot < 32 ? { slot } : {};
}

/**
 * Adds a note if the NIC's mode, link or VLAN will change. In Ganeti, a NIC keeps the values that its network
 * had when the NIC was created. In Skein, it follows the network's current connection to the node group.
 */
function noteRewiring(document: GanetiDocument, given: GanetiInstance, index: number, notes: Notes): void {
  const { network, nicparams } = given.nics[index]!;
  const group = document.nodegroups[document.nodes[given.primary_node ?? '']?.group ?? ''];
  const connection = group?.networks[network ?? ''];
  if (connection === undefined) return;
  for (const key of ['mode', 'link', 'vlan']) {
    const [was, will] = [nicparams[key], connection[key] ?? ''];
    if (was !== undefined && was !== will)
      notes.add(
        `instance ${given.name}`,
        `NIC ${index} gets the ${key} "${will}" from its network, but has "${was}" in Ganeti`,
      );
  }
}

export function takeInstance(
  document: GanetiDocument,
  given: GanetiInstance,
  node: Pick<Node, 'uuid'>,
  { disk_template, disks, was_mirrored }: Pick<TakenDisks, 'disk_template' | 'disks' | 'was_mirrored'>,
  notes: Notes,
): InstanceAddition {
  const about = `instance ${given.name}`;
  const hvparams = takeHvParams(given.hypervisor, given.hvparams, about, notes);
  if (given.forthcoming && was_mirrored)
    notes.add(
      about,
      'no secondary replica is reserved; after the instance is created, run skein instance modify -t mirror',
    );
  if (
    !was_mirrored &&
    given.disks.some((uuid) => usesDrbd(document.disks[uuid]?.dev_type ?? '')) &&
    !usesDrbd(disk_template)
  )
    notes.add(
      about,
      `its disks lose their secondary replica, because ${given.hypervisor} does not support the template mirror; to keep DRBD, import it in place`,
    );
  // An instance that had DRBD disks is checked against the template `mirror`, because it is converted to that
  // template after its disks have been imported as files.
  const own = {
    hypervisor: given.hypervisor,
    os: given.os ?? '',
    hvparams,
    disk_template: was_mirrored ? template_after_drbd : disk_template,
  };
  return {
    type: 'instance-add',
    instance: {
      uuid: given.uuid,
      tags: given.tags,
      name: given.name,
      primary_node: node.uuid,
      os: given.os ?? '',
      hypervisor: given.hypervisor,
      hvparams: {
        ...withoutConflicts(document.cluster, own, about, notes),
        ...sameCdromType(document.cluster, own),
      },
      beparams: takeBeParams(given.beparams, about, notes),
      osparams: given.osparams,
      // The instance is never imported as up, because its guest may still be running under Ganeti.
      admin_state: given.admin_state === 'offline' && !given.forthcoming ? 'offline' : 'down',
      admin_state_source: 'admin',
      ...(given.forthcoming && { forthcoming: true as const }),
      disk_template,
      disks: disks.map(({ uuid }) => uuid),
      nics: given.nics.map((nic, index): Nic => {
        const nicparams: Params = nic.network ? {} : takeNicParams(nic.nicparams, about, notes);
        const { uuid, mac, ip, name, network } = nic;
        if (network) noteRewiring(document, given, index, notes);
        return {
          uuid,
          name: name ?? null,
          mac: mac.toLowerCase(),
          ip: ip ?? null,
          network: network ?? null,
          nicparams,
          ...slotOf(document, given, index),
        };
      }),
    },
    disks,
    kept: kept(given, ...given.disks.map((uuid) => document.disks[uuid]!)),
  };
}
