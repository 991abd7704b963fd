/**
 * The paths on the host that a sandboxed QEMU may use. To let QEMU open another path, add it to
 * {@link grantsOf}. This module does no I/O.
 */
import { join } from 'node:path';
import { cdrom_images, isUrl } from '../../../../config/hypervisors/kvm-values.ts';
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';

/** The parts of a guest's record that decide what it may use. */
export interface GrantedGuest {
  readonly guest: GuestSpec;
  readonly moves?: Readonly<Record<string, GuestDisk>>;
  readonly capture?: { readonly scratch: readonly string[] };
  readonly accel: 'kvm' | 'tcg';
  readonly incoming?: true;
}

/** The parts of a guest's directory that a sandbox uses. */
export type SandboxFiles = Readonly<
  Record<'directory' | 'jail' | 'password' | 'console_log' | 'reset_log', string>
>;

/**
 * A path that is made available in the sandbox, under the same name as on the host. A path that does not
 * exist is skipped.
 */
export interface Grant {
  readonly path: string;
  /**
   * The kind of access:
   * - `read`: a file or directory, read-only.
   * - `write`: a file, device, socket or directory that no other guest uses.
   * - `scratch`: a new, empty directory on the file system of `path`.
   * - `uri`: the files that QEMU needs to open the disk URI in `path`.
   */
  readonly access: 'read' | 'write' | 'scratch' | 'uri';
}

const all = (access: Grant['access'], paths: readonly unknown[]): readonly Grant[] =>
  paths.flatMap((path) =>
    typeof path === 'string' && path !== '' && !isUrl(path) ? [{ path, access }] : [],
  );

const common_devices = ['null', 'zero', 'random', 'urandom', 'net/tun', 'vhost-net'];
const boot_files = ['kernel_path', 'initrd_path', 'floppy_image_path', ...cdrom_images];
const x509_files = ['ca-cert.pem', 'ca-crl.pem', 'server-cert.pem', 'server-key.pem', 'dh-params.pem'];

/**
 * The directory in which QEMU keeps the writes of a helper guest (a temporary guest that runs OS scripts) to
 * its boot image.
 */
export const helper_scratch = '/var/tmp';

const diskGrants = ({ path, mirror }: GuestDisk): readonly Grant[] => [
  { path, access: isDiskUri(path) ? 'uri' : 'write' },
  ...all('write', [mirror?.socket, mirror?.flush_socket]),
];

/**
 * Returns the paths that a guest may use according to its record. The sandbox of a running guest is updated
 * to match whenever its record is written.
 */
export function grantsOf({ guest, moves = {}, capture, accel, incoming }: GrantedGuest): readonly Grant[] {
  const { hvparams, helper } = guest;
  const devices = [
    ...common_devices,
    ...(accel === 'kvm' ? ['kvm'] : []),
    ...(incoming ? ['userfaultfd'] : []),
    ...(guest.devices?.some(({ kind }) => kind === 'pci') ? ['vfio/vfio'] : []),
  ];
  return [
    ...all('scratch', [hvparams['mem_path'], helper && helper_scratch]),
    ...devices.map((name): Grant => ({ path: `/dev/${name}`, access: 'write' })),
    ...all('write', guest.devices?.map(({ file }) => file) ?? []),
    ...all('read', [...boot_files.map((name) => hvparams[name]), helper?.image]),
    ...[...guest.disks, ...Object.values(moves)].flatMap(diskGrants),
    ...all('write', capture?.scratch ?? []),
  ];
}

/**
 * Returns the password, key and certificate files of the graphical console. They are made available in the
 * sandbox once, at the start.
 */
export function screenGrants(
  { hvparams }: GuestSpec,
  files: SandboxFiles,
  spice_dir: string,
): readonly Grant[] {
  const x509_dir = String(hvparams['vnc_x509_path'] || files.directory);
  const vnc_tls = hvparams['vnc_bind_address'] && hvparams['vnc_tls'];
  const spice_tls = hvparams['spice_bind'] && hvparams['spice_use_tls'];
  return all('read', [
    files.password,
    ...(vnc_tls ? x509_files.map((name) => join(x509_dir, name)) : []),
    ...(spice_tls ? ['spice.pem', 'spice-ca.pem'].map((name) => join(spice_dir, name)) : []),
  ]);
}
