/** `skein instance clone`: copies an instance, or one of its snapshots, into a new instance. */
import type { Command } from 'commander';
import { parseNodePair } from '../../options/node-pair.ts';
import { addPoolOptions, type PoolOptions, poolMapOf } from '../../options/pool-choice.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface CloneOptions extends SubmitOptions, PoolOptions {
  readonly snapshot?: string;
  readonly diskTemplate?: string;
  readonly node?: string;
  readonly start: boolean;
  readonly freeze: boolean;
  readonly waitForSync: boolean;
  readonly ignoreIpolicy?: boolean;
}

function cloneParams(options: CloneOptions): Readonly<Record<string, unknown>> {
  const [pnode, snode] = parseNodePair(options.node);
  const {
    snapshot: snapshot_name,
    diskTemplate: disk_template,
    ignoreIpolicy: ignore_ipolicy,
    start,
    freeze,
  } = options;
  const all = {
    snapshot_name,
    disk_template,
    pool: options.pool,
    pool_map: poolMapOf(options),
    pnode,
    snode,
    ignore_ipolicy,
    start,
    freeze,
    wait_for_sync: options.waitForSync,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

export function registerClone(parent: Command, wrap: Wrap): void {
  const command = addSubmitOptions(
    addExamples(parent.command('clone'), 'skein instance clone web1 web2', {
      note: 'Look at an earlier state without a rollback',
      line: 'skein instance clone --snapshot before-upgrade --no-start web1 web1-old',
    }),
  );
  addPoolOptions(command)
    .description('copy an instance, even while it runs; the copy gets new addresses')
    .argument('<instance>')
    .argument('<new-name>')
    .option('--snapshot <name>', 'copy this snapshot instead of the current disks')
    .option('-t, --disk-template <template>', 'disk template (default: that of the source)')
    .option('-n, --node <node>', 'node to create it on, or PRIMARY:SECONDARY (default: chosen automatically)')
    .option('--no-start', 'do not start the clone')
    .option('--no-freeze', 'do not ask the guest agent of the source to freeze its file systems')
    .option('--no-wait-for-sync', 'do not wait until mirrored disks are in sync')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .action(
      wrap((session, instance_name: string, new_name: string, options: CloneOptions) =>
        submitJobs(
          session,
          [[{ OP_ID: 'OP_INSTANCE_CLONE', instance_name, new_name, ...cloneParams(options) }]],
          options,
        ),
      ),
    );
}
