/**
 * `skein instance import`: creates instances from an OVA file or an OVF descriptor. The XML and tar libraries
 * are loaded only when the command runs.
 */
import type { Command } from 'commander';
import { hasDisks, listTemplates } from '../../../src/config/disk-templates.ts';
import { collect } from '../../options/collect.ts';
import { addCloudInitOptions } from '../../options/image-options.ts';
import type { ImportOptions } from '../../ovf/import-package.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';

export function registerInstanceImport(parent: Command, wrap: Wrap): void {
  const command = addExamples(
    parent.command('import'),
    'skein instance import -t mirror appliance.ova app1',
    {
      note: 'Show what it would create, without a cluster',
      line: 'skein instance import --dry-run appliance.ovf',
    },
  )
    .description('create instances from an OVA file or an OVF descriptor')
    .argument('<file>')
    .argument('[new-name]', 'default: made from the name in the package')
    .option('--dry-run', 'only print what the package describes and what would be left out')
    .option('--vm <name>', 'import only this virtual machine of the package')
    .option('--deployment-option <id>', 'choose one of the sizes that the package offers')
    .option(
      '--keep-devices',
      "keep the package's disk controller and NIC model, for a guest without virtio drivers",
    )
    .option('-t, --disk-template <template>', listTemplates(hasDisks))
    .option('--pool <pool>', 'storage pool for the disks')
    .option('-n, --node <node>', 'node to create it on, or PRIMARY:SECONDARY (default: chosen automatically)')
    .option('-g, --node-group <group>', 'choose a node in this node group')
    .option(
      '--net <index:params>',
      'replace the NICs of the package, such as 0:network=net1,ip=pool; can be repeated',
      collect,
    )
    .option('--no-nics', 'create no network interface')
    .option('-B, --backend-parameters <params>', 'override memory and CPUs, such as memory=2g,vcpus=2')
    .option('-H, --hypervisor-parameters <params>', 'override hypervisor parameters, such as disk_type=ide')
    .option('--no-start', 'do not start the instance')
    .option('--no-conflicts-check', 'do not check for IP address conflicts')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('--tags <tags>', 'tags, separated by commas')
    .option('--project <name>', 'the project that will own it')
    .option('--temp-dir <dir>', 'where an OVA is unpacked (default: /var/tmp, if it exists)');
  addCloudInitOptions(command).action(
    wrap(async (session, file: string, name: string | undefined, options: ImportOptions) =>
      (await import('../../ovf/import-package.ts')).importPackage(session, file, name, options),
    ),
  );
}
