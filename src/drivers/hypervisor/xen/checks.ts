/** Checks a guest on the host that is to run it, before anything is created. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hypervisors } from '../../../config/hypervisors/index.ts';
import { valueProblem } from '../../../config/hypervisors/parameter.ts';
import { filesFor } from '../../storage/storage-files.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';
import { xl } from './xl.ts';
import { type XenName, xlConfig } from './xl-config.ts';

type Hvparams = GuestSpec['hvparams'];

export function validate(hypervisor: XenName, hvparams: Hvparams): void {
  const { params } = hypervisors[hypervisor];
  for (const [name, value] of Object.entries(hvparams)) {
    const problem = Object.hasOwn(params, name)
      ? valueProblem(params, name, value)
      : `unknown ${hypervisor} hypervisor parameter "${name}"`;
    if (problem !== null)
      throw new DriverError('invalid', problem, `skein instance list-parameters ${hypervisor}`);
  }
}

export async function checkPaths(hvparams: Hvparams): Promise<void> {
  const names = [
    ...(hvparams['use_bootloader'] === true ? ['bootloader_path'] : ['kernel_path', 'initrd_path']),
    ...(hvparams['vnc_bind_address'] ? ['vnc_password_file'] : []),
    'cdrom_image_path',
    'device_model',
    'vif_script',
  ];
  for (const name of names.filter((each) => hvparams[each])) {
    const path = String(hvparams[name]);
    await filesFor(path)
      .access(path)
      .catch((error: NodeJS.ErrnoException) => {
        const message = `hypervisor parameter ${name}: cannot access ${path} on this host (${error.code ?? error.message})`;
        throw new DriverError('not-found', message, `create the file, or change ${name}`);
      });
  }
}

/**
 * Rejects a guest that Xen cannot run. The configuration has already checked most of this, but a default may
 * have changed since.
 */
export async function checkGuest(hypervisor: XenName, guest: GuestSpec): Promise<void> {
  validate(hypervisor, guest.hvparams);
  const problem = hypervisors[hypervisor].deviceProblem?.(guest.hvparams, {
    disk_template: '',
    disks: guest.disks.map(({ path }) => (path.startsWith('/') ? {} : { access: 'userspace' })),
    nic_modes: guest.nics.map(({ mode }) => mode),
  });
  if (problem) throw new DriverError('unsupported', `hypervisor ${hypervisor} ${problem}`);
  if (guest.exclusive || guest.helper || guest.disks.some(({ mirror }) => mirror))
    throw new DriverError(
      'unsupported',
      `hypervisor ${hypervisor} does not support exclusive CPUs, helper images or the disk template mirror`,
    );
  await checkPaths(guest.hvparams);
}

/** Xen finds the changed pages of a PV guest by shadow paging, which some builds leave out. */
export async function checkLiveMigration(hypervisor: XenName, { name, hvparams }: GuestSpec): Promise<void> {
  if (hypervisor === 'xen-hvm' || hvparams['pvh_mode'] === true) return;
  if (/^virt_caps *:.* shadow\b/m.test(await xl(['info']))) return;
  throw new DriverError(
    'unsupported',
    "this host's Xen was built without shadow paging, so it cannot migrate PV guests live",
    `skein instance migrate --non-live ${name}; or set migration_mode=non-live, or pvh_mode=true`,
  );
}

/** Checks the guest's configuration with `xl create -n`, which creates nothing. */
export async function dryStart(hypervisor: XenName, guest: GuestSpec, run_dir: string): Promise<void> {
  const disks = guest.disks.map((disk) => ({ ...disk, path: '/dev/null' }));
  await checkGuest(hypervisor, { ...guest, disks });
  await mkdir(run_dir, { recursive: true, mode: 0o700 });
  const dir = await mkdtemp(join(run_dir, '.check-'));
  try {
    const config = xlConfig(hypervisor, guest, { devices: disks.map(({ path }) => path), vnc_password: '' });
    await writeFile(join(dir, 'xl.cfg'), config);
    await xl(['create', '-n', join(dir, 'xl.cfg')]);
  } finally {
    await rm(dir, { recursive: true });
  }
}
