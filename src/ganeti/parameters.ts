/**
 * Converts Ganeti's parameter sets for an import. Parameters that Skein does not support are left out and
 * reported in notes, which are messages for the user.
 */

import { default_beparams, default_ndparams, default_nicparams } from '../config/defaults.ts';
import { default_hvparams, hypervisorTraits } from '../config/hypervisors/index.ts';
import { kvm_parameters } from '../config/hypervisors/kvm-parameters.ts';
import { redacted } from '../config/jobs/secrets.ts';
import { most_secret_bytes } from '../config/limits.ts';
import type { Instance, Params } from '../config/model.ts';
import { fillHvParams } from '../config/params.ts';
import type { GanetiCluster } from './document.ts';
import type { Notes } from './notes.ts';

type Scalar = Params[string];

function taken(given: Params, keep: (key: string, value: Scalar) => boolean): Params {
  return Object.fromEntries(Object.entries(given).filter(([key, value]) => keep(key, value)));
}

const shown = (value: Scalar): string => {
  const text = JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
};

/**
 * Returns only the hypervisor parameters whose names and values Skein accepts, because others would prevent
 * the guest from starting.
 */
export function takeHvParams(hypervisor: string, given: Params, about: string, notes: Notes): Params {
  const known = default_hvparams[hypervisor] ?? {};
  const traits = hypervisorTraits(hypervisor);
  return taken(traits?.fromGaneti?.(given) ?? given, (key, value) => {
    if (value === null) return false;
    const what = `hypervisor parameter ${key}=${shown(value)}`;
    if (!Object.hasOwn(known, key)) {
      notes.add(about, `${what} is not imported: ${hypervisor} has no such parameter`);
      return false;
    }
    const rule = traits?.params[key];
    if (rule === undefined || rule.accepts(value)) return true;
    notes.add(about, `${what} is not imported: expected ${rule.expected}`);
    return false;
  });
}

/**
 * Returns the `cdrom_disk_type` that keeps the CD-ROM on the same bus as in Ganeti, if a change is needed. In
 * Ganeti, a boot CD-ROM is always IDE, and a CD-ROM without a type gets the type of the disks. In Skein, a
 * CD-ROM without a type is IDE.
 */
export function sameCdromType(
  cluster: GanetiCluster,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams'>,
): Params {
  const filled = fillHvParams(cluster, instance);
  if (!filled['cdrom_image_path'] && !filled['cdrom2_image_path']) return {};
  const boots = filled['boot_order'] === 'cdrom' && !filled['kernel_path'];
  const theirs = boots ? 'ide' : String(filled['cdrom_disk_type'] || filled['disk_type']);
  const differs = theirs !== (filled['cdrom_disk_type'] || 'ide');
  return differs && kvm_parameters['cdrom_disk_type']!.accepts(theirs) ? { cdrom_disk_type: theirs } : {};
}

/**
 * Returns the instance's own hypervisor parameters. Each own or inherited value that would prevent a start is
 * overridden with the parameter's default.
 */
export function withoutConflicts(
  cluster: GanetiCluster,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'disk_template'>,
  about: string,
  notes: Notes,
): Params {
  const traits = hypervisorTraits(instance.hypervisor);
  const [conflict] = traits?.conflicts(fillHvParams(cluster, instance), instance.disk_template) ?? [];
  if (conflict === undefined) return instance.hvparams;
  notes.add(about, `${conflict.text}; it has been turned off`);
  const hvparams = { ...instance.hvparams, [conflict.name]: traits!.params[conflict.name]!.default };
  return withoutConflicts(cluster, { ...instance, hvparams }, about, notes);
}

export function takeBeParams(given: Params, about: string, notes: Notes): Params {
  return taken(given, (key, value) => {
    if (Object.hasOwn(default_beparams, key)) return value !== null;
    notes.add(about, `backend parameter ${key}=${shown(value)} is not imported: there is no such parameter`);
    return false;
  });
}

/**
 * Returns the private OS parameters in clear text, as the file has them. The cluster encrypts them before it
 * stores anything. Notes never contain their values.
 */
export function takePrivateParams(
  given: Readonly<Record<string, unknown>>,
  about: string,
  notes: Notes,
): Params {
  return Object.fromEntries(
    Object.entries(given).flatMap(([key, value]): [string, string][] => {
      const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
      const why =
        value === redacted
          ? 'the file does not contain its value'
          : Buffer.byteLength(text) > most_secret_bytes
            ? `it is longer than ${most_secret_bytes} bytes`
            : null;
      if (why === null) return value === null ? [] : [[key, text]];
      notes.add(about, `private OS parameter ${key} is not imported: ${why}`);
      return [];
    }),
  );
}

const nic_modes: readonly Scalar[] = ['bridged', 'routed', 'openvswitch'];

export function takeNicParams(given: Params, about: string, notes: Notes): Params {
  return taken(given, (key, value) => {
    if (value === null) return false;
    if (Object.hasOwn(default_nicparams, key) && (key !== 'mode' || nic_modes.includes(value))) return true;
    notes.add(
      about,
      `NIC parameter ${key}=${shown(value)} is not imported: the supported parameters are mode, link and vlan`,
    );
    return false;
  });
}

/** Node parameters that are not imported although Skein knows them, each with the advice for the note. */
const idle_ndparams: { readonly [key: string]: string } = {
  exclusive_storage: 'set it again once all local disks are plain and have spindles',
  ovs: 'existing switches are kept; set it again to have Skein create them',
  ovs_name: 'existing switches are kept; set it again to have Skein create them',
  ovs_link: 'existing switches are kept; set it again to have Skein create them',
};

export function takeNdParams(given: Params, about: string, notes: Notes): Params {
  return taken(given, (key, value) => {
    if (value === null || value === default_ndparams[key]) return false;
    const why = Object.hasOwn(idle_ndparams, key) ? idle_ndparams[key] : undefined;
    if (why === undefined && Object.hasOwn(default_ndparams, key)) return true;
    notes.add(
      about,
      `node parameter ${key}=${shown(value)} is not imported: ${why ?? 'there is no such parameter'}`,
    );
    return false;
  });
}

/**
 * Cluster settings of Ganeti that are not imported. Each entry has the key, the values that need no note, and
 * the explanation for any other value.
 */
const idle_settings: readonly (readonly [key: string, neutral: readonly unknown[], becomes: string])[] = [
  ['reserved_lvs', [[]], 'set it again with skein cluster modify --reserved-lvs'],
  ['maintain_node_health', [false], 'isolated nodes fence their instances themselves'],
  ['prealloc_wipe_disks', [false], 'new disks are empty files: there is nothing to wipe'],
  ['default_iallocator', ['hail', ''], 'placement is built in'],
  ['default_iallocator_params', [{}], 'placement is built in'],
  ['install_image', [''], 'set it again, to a raw image that boots from virtio'],
  ['zeroing_image', [''], 'set it again, to a raw image that boots from virtio'],
  [
    'instance_communication_network',
    [''],
    'set it after the network has been imported: gnt-cluster modify --instance-communication-network',
  ],
];

export function noteIdleSettings(cluster: GanetiCluster, notes: Notes): void {
  for (const [key, neutral, becomes] of idle_settings) {
    const value = Object.hasOwn(cluster, key) ? cluster[key] : null;
    if (value === null || neutral.some((each) => JSON.stringify(each) === JSON.stringify(value))) continue;
    notes.add('the cluster', `${key} is not imported: ${becomes}`);
  }
}
