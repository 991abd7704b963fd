/**
 * Determines which settings keep QEMU from running in its sandbox, where it has no privileges and sees only
 * the guest's own files. The functions have no side effects.
 */
import type { Params } from '../model.ts';
import { postcopy_capability } from './common-parameters.ts';
import { type ExtraOption, extraOptions, wordsOf } from './kvm-extra.ts';
import { kvm_parameters } from './kvm-parameters.ts';
import { usbDevices } from './kvm-values.ts';
import type { NewInstanceParams } from './traits.ts';

const image_options = '-hda -hdb -hdc -hdd -fda -fdb -cdrom -pflash -mtdblock -sd'.split(' ');
const privileged_options = '-chroot -sandbox -readconfig -overcommit -realtime -tpmdev -usbdevice'.split(' ');
const network_options = ['-netdev', '-net', '-nic'];
const host_device = /\b(vfio|vhost|usb-host|u2f-passthru|thread-context|guestfwd|smb=)/;
/** An absolute path, or any value of a property that names a file. */
const file_name =
  /(?:^|[=:"])(\/[^,"]*)|\b(?:file|filename|path|logfile|dir)(?:=|":\s*")([^,"]+)|^(?:file|unix|pipe):([^,]+)/g;
const visible_file = /^(\/usr\/(share|lib)\/|\/dev\/(null|zero|u?random)$)/;

function needsHost({ name, value = '' }: ExtraOption): boolean {
  if (image_options.includes(name) || privileged_options.includes(name)) return true;
  if (network_options.includes(name) && /\b(tap|bridge|l2tpv3|af-xdp)\b/.test(value)) return true;
  const files = [...value.matchAll(file_name)].map((match) => match[1] ?? match[2] ?? match[3]!);
  return host_device.test(value) || files.some((file) => !visible_file.test(file));
}

/** Why QEMU needs root with these parameters; null if it does not. */
export function needsRoot(params: Params): string | null {
  const extra = extraOptions(String(params['kvm_extra'] ?? '')).find(needsHost);
  if (extra) return `"${wordsOf(extra).join(' ')}" in kvm_extra needs the host's files or privileges`;
  if (usbDevices(String(params['usb_devices'] ?? '')).some((device) => device?.startsWith('usb-host')))
    return 'usb_devices names a device of the host';
  if (params['kvm_path'] && !/^\/(usr|opt|bin)\//.test(String(params['kvm_path'])))
    return 'kvm_path is outside /usr and /opt';
  const port = Number(params['migration_port'] ?? 0);
  if (port > 0 && port < 1024) return 'migration_port is below 1024';
  if (params['security_model'] === 'user' && params['security_domain'] === 'root')
    return 'security_domain is root';
  return null;
}

/** Returns the reason why a new instance gets no sandbox by default, or null if it gets one. */
function sandboxObstacle(params: Params): string | null {
  if (String(params['migration_caps']).includes(postcopy_capability))
    return 'post-copy migration in the sandbox needs QEMU 8.0, or the sysctl vm.unprivileged_userfaultfd=1';
  return needsRoot(params);
}

/**
 * Turns on the sandbox for a new instance if possible, unless the instance or the cluster sets `sandbox`
 * explicitly.
 */
export function sandboxByDefault(params: Params, level: number): NewInstanceParams {
  if (typeof params['sandbox'] === 'boolean' || level < kvm_parameters['sandbox']!.level!)
    return { params: {} };
  const obstacle = sandboxObstacle(params);
  if (obstacle === null) return { params: { sandbox: true } };
  return { params: { sandbox: false }, warning: `QEMU will run without its sandbox, because ${obstacle}` };
}
