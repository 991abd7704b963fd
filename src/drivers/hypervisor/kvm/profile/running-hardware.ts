/** Describes the hardware that a running guest was given, for `instance info`. This module does no I/O. */

import { hasGenerationId } from '../../../../config/hypervisors/kvm-generation-id.ts';
import type { RunningHardware } from '../../types.ts';
import type { GuestRecord } from '../guest-directory.ts';
import { aioOf, isUncached, str } from '../hardware/guest-devices.ts';
import { ignoredThreads } from './io-threads.ts';

const switches = ['virtio_rng', 'free_page_reporting', 'rtc_driftfix'];

export function runningHardware({ guest, accel }: GuestRecord): RunningHardware {
  const { hvparams } = guest;
  const hyperv = accel === 'kvm' && hvparams['hyperv'] ? ['hyperv', 'hyperv_extended'] : [];
  const generation = hasGenerationId(hvparams) ? ['vmgenid'] : [];
  return {
    profile: str(hvparams, 'hardware_profile', 'none'),
    machine: str(hvparams, 'machine_version', 'pc'),
    features: [...switches, ...generation, ...hyperv].filter((name) => hvparams[name] === true),
    nic_queues: Number(hvparams['virtio_net_queues'] ?? 1),
    io_threads: guest.io_threads ?? 0,
    disks: guest.disks
      .filter(({ role }) => !role)
      .map((disk) => ({
        uuid: disk.uuid,
        direct: isUncached(hvparams, disk),
        aio: aioOf(hvparams, disk),
        discard: hvparams['disk_discard'] === 'unmap',
      })),
    warning: ignoredThreads(guest),
  };
}
