/**
 * The options of `skein cluster burnin`. The rest is in cli/burnin, which is loaded only when the command
 * runs.
 */
import { type Command, Option } from 'commander';
import type { BurninOptions } from '../../burnin/settings.ts';
import { collect } from '../../options/collect.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';

/**
 * Options of Ganeti's `burnin` that are accepted and ignored. They concern its OS installation, or turn off
 * steps that Skein does not have.
 */
const without_effect = [
  '-o, --os <os>',
  '-O, --os-parameters <params>',
  '-I, --iallocator <name>',
  '-d, --debug',
  '--minmem-size <size>',
  '--net-timeout <seconds>',
  '--reboot-types <types>',
  '--early-release',
  '--no-ip-check',
  '--no-name-check',
  '--no-replace1',
  '--no-replace2',
  '--no-reinstall',
  '--no-renamesame',
  '--no-activate-disks',
  '--no-add-disks',
  '--no-add-nics',
  '--no-confd',
  '--no-startstop',
  '--no-reboot',
];

export function registerBurnin(cluster: Command, wrap: Wrap): void {
  const command = addExamples(
    cluster.command('burnin'),
    'skein cluster burnin',
    'skein cluster burnin -t mirror -n n2,n3 --automatic-failover n3',
    'skein cluster burnin --device-pool l4 --no-hardware --no-disks --no-nics',
  )
    .description('test every host and disk template with small temporary guests')
    .argument('[ignored...]', 'Ganeti’s instance names; Skein names the guests itself')
    .option('-t, --disk-template <templates>', 'test only these disk templates, separated by commas')
    .option('-n, --nodes <nodes>', 'test only these nodes, separated by commas')
    .option(
      '--automatic-failover <node>',
      'also disconnect this empty node, and time the failover of its test guests',
    )
    .option('--device-pool <name>', 'also test the free devices of this pool; can be repeated', collect)
    .option('-p, --parallel', 'run one guest for each host at a time, instead of one for every three hosts')
    .option('--disk-size <size>', 'the size of each guest’s disk', '32m')
    .option('--disk-growth <size>', 'how much the disk grows; 0 skips that step', '16m')
    .option('--disk-parameters <params>', 'parameters of the disk, such as provider=NAME for -t ext')
    .option('--mem-size <size>', 'the memory of each guest (default: 64m)')
    .option('--vcpu-count <count>', 'the number of vCPUs of each guest', '1')
    .option('-H, --hypervisor-parameters <params>', 'key=value,… (see `skein instance list-parameters`)')
    .option(
      '--nic-parameters <params>',
      'the link to test instead of the default one, such as link=br1 or network=lan',
    )
    .option('--no-hardware', 'do not check BMCs, bridges, free space and firmware')
    .option('--no-disks', 'do not test the disk templates')
    .option('--no-nics', 'do not test networks')
    .option('--no-private-network', 'do not test a private network')
    .option('--no-migrate', 'do not test live migration')
    .option('--no-failover', 'do not test the planned failover of shared and replicated disks')
    .option('--no-move', 'do not test the move of stopped guests with local disks')
    .option('--no-snapshot', 'do not test snapshots')
    .option('--no-backup', 'do not test backups')
    .option('-K, --keep-instances', 'do not remove the guests')
    .option('--clean-up', 'only remove what earlier runs have kept or left')
    .option('--reason <text>', 'a note to record with the jobs')
    .option('-v, --verbose', 'print the logs of the jobs')
    .option('-f, --force', 'do not ask for confirmation');
  for (const flags of [...without_effect, '--maxmem-size <size>', '--no-importexport'])
    command.addOption(new Option(flags).hideHelp());
  command.action(
    wrap(async (session, _names: readonly string[], options: BurninOptions) =>
      (await import('../../burnin/burnin.ts')).burnin(session, options),
    ),
  );
}
