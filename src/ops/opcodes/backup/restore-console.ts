/** Lets an instance with a local VNC port be restored without trusting its backup. Pure. */

import type { Params } from '../../../config/model.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';

/**
 * Closes the port that `--iso` and `--guest windows` open. An edited backup could otherwise give every user
 * of the host a console without a password. The web interface reaches a KVM guest through a private socket,
 * and needs no port.
 * @param trusted the parameters of the instance that was backed up, if it still exists
 */
export function withoutLocalVnc(settings: InstanceBackup, trusted: Params): InstanceBackup {
  const { vnc_bind_address: address, usb_mouse } = settings.hvparams;
  if (settings.hypervisor !== 'kvm' || address !== '127.0.0.1' || address === trusted['vnc_bind_address'])
    return settings;
  // A VNC port implies a tablet, which the guest should keep.
  return {
    ...settings,
    hvparams: { ...settings.hvparams, vnc_bind_address: '', usb_mouse: usb_mouse || 'tablet' },
  };
}
