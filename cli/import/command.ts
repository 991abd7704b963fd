/** Defines `skein import`. The code of a source is loaded only when its command runs. */

import type { Command } from 'commander';
import { hasDisks, listTemplates } from '../../src/config/disk-templates.ts';
import { registerImportGaneti } from '../commands/ganeti/import.ts';
import { collect } from '../options/collect.ts';
import { addExamples } from '../runtime/examples.ts';
import type { Register } from '../runtime/register.ts';
import type { GuestImportOptions } from './plan.ts';
import type { OpenSource } from './types.ts';

interface SourceKind {
  readonly description: string;
  readonly examples: readonly [string, ...string[]];
  load(): Promise<{ readonly openSource: OpenSource }>;
}

const kinds: Readonly<Record<string, SourceKind>> = {
  proxmox: {
    description: 'copy guests from a Proxmox VE host or a vzdump archive',
    examples: [
      'skein import proxmox root@pve1 --list',
      'skein import proxmox root@pve1 101 102 --network vmbr0=br0',
      'skein import proxmox vzdump-qemu-101.vma.zst',
    ],
    load: () => import('./proxmox/source.ts'),
  },
  libvirt: {
    description: "copy guests from a libvirt host or a domain's XML file",
    examples: [
      'skein import libvirt root@kvm1 --list',
      'skein import libvirt root@kvm1 web1 --shutdown --start',
    ],
    load: () => import('./libvirt/source.ts'),
  },
  vmware: {
    description: 'copy guests from an ESXi host, a datastore or a .vmx file',
    examples: [
      'skein import vmware root@esx1 --list',
      'skein import vmware /mnt/datastore/web1/web1.vmx --test-boot',
    ],
    load: () => import('./vmware/source.ts'),
  },
};

function addOptions(command: Command): Command {
  return command
    .argument('<source>', 'USER@HOST, USER@HOST:/PATH, a path on this machine, or local')
    .argument('[guests...]', 'the names or numbers that --list shows')
    .option('--list', 'show each guest, what it would lose, and whether all fit')
    .option('--dry-run', 'check the named guests, but change nothing')
    .option('--network <from=to>', "map a source's network to a network or bridge; can be repeated", collect)
    .option(
      '--device-map <device=pool>',
      'replace a passed-through device, such as hostpci0 or 0000:41:00.0, with one of POOL, with POOL:NODE:ADDRESS or with none; can be repeated',
      collect,
    )
    .option('--shutdown', 'turn off autostart and HA on the source, and shut the guest down')
    .option('--confirm-stopped', 'confirm that the guest is off, if its state cannot be known')
    .option('--start', 'start the instance afterwards')
    .option('--test-boot', 'also start a throw-away copy without a network')
    .option('--name <new-name>', "name of the instance (default: made from the guest's name)")
    .option('-t, --disk-template <template>', listTemplates(hasDisks))
    .option('--pool <pool>', 'storage pool for the disks')
    .option('-n, --node <node>', 'node to create it on, or PRIMARY:SECONDARY (default: chosen automatically)')
    .option('-g, --node-group <group>', 'choose a node in this node group')
    .option('--net <index:params>', 'change a NIC, such as 0:ip=192.0.2.10; can be repeated', collect)
    .option('--no-nics', 'create no network interface')
    .option('-B, --backend-parameters <params>', 'override memory and CPUs, such as memory=2g,vcpus=2')
    .option('-H, --hypervisor-parameters <params>', 'override hypervisor parameters, such as disk_type=ide')
    .option('--no-conflicts-check', 'do not check for IP address conflicts')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('--tags <tags>', 'tags, separated by commas')
    .option('--project <name>', 'the project that will own it')
    .option(
      '--allow-path <path>',
      "a path on the source that is also the guest's storage; can be repeated",
      collect,
    )
    .option('--temp-dir <dir>', 'where the disks are kept on their way (default: /var/tmp)');
}

export const register: Register = (program, wrap) => {
  const parent = program.command('import').description('import from Ganeti, Proxmox, libvirt or VMware');
  registerImportGaneti(parent, wrap);
  for (const [name, { description, examples, load }] of Object.entries(kinds))
    addOptions(addExamples(parent.command(name), ...examples).description(description)).action(
      wrap(async (session, from: string, guests: string[], options: GuestImportOptions) =>
        (await import('./run-import.ts')).runImport(
          session,
          (await load()).openSource,
          from,
          guests,
          options,
        ),
      ),
    );
};
