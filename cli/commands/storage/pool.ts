/** `skein storage pool`: adds, changes, marks and removes named storage pools. */

import { type Command, Option } from 'commander';
import { type PoolKind, pool_kind_names } from '../../../src/config/storage/pool-kinds.ts';
import { parseSize } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

const kind_options: Readonly<Record<PoolKind, readonly [flags: string, description: string]>> = {
  dir: ['--dir <directory>', 'a directory that each node has on its own disks'],
  'shared-dir': ['--shared-dir <directory>', 'a directory that the nodes share, such as an NFS mount'],
  vg: ['--vg <name>', 'an LVM volume group'],
  thin: ['--thin <vg/pool>', 'an LVM thin pool'],
  ceph: ['--ceph <name>', 'a pool in Ceph'],
};

type PoolOptions = SubmitOptions & { readonly nodes?: string; readonly allNodes?: boolean };

const nodesOf = ({ nodes }: PoolOptions): readonly string[] | null =>
  nodes?.split(',').filter(Boolean) ?? null;

function add(
  session: Session,
  pool_name: string,
  options: PoolOptions & Readonly<Record<string, unknown>>,
): Promise<ExitStatus> {
  const places = pool_kind_names.flatMap((kind) => {
    const given = options[new Option(...kind_options[kind]).attributeName()];
    return typeof given === 'string' ? { kind, location: given.replace(/(?<=[^/])\/+$/, '') } : [];
  });
  if (places.length !== 1)
    throw usageError(
      'a storage pool needs exactly one location',
      `one of ${pool_kind_names.map((kind) => `--${kind}`).join(', ')}`,
    );
  const nodes = nodesOf(options);
  return submitJobs(
    session,
    [[{ OP_ID: 'OP_POOL_ADD', pool_name, ...places[0], ...(nodes && { nodes }) }]],
    options,
  );
}

function modify(session: Session, pool_name: string, options: PoolOptions): Promise<ExitStatus> {
  if ((options.nodes !== undefined) === (options.allNodes === true))
    throw usageError(
      'a storage pool is either on some nodes or on all',
      'either --nodes NODE,NODE or --all-nodes',
    );
  return submitJobs(
    session,
    [[{ OP_ID: 'OP_POOL_SET_PARAMS', pool_name, nodes: nodesOf(options) }]],
    options,
  );
}

async function mark(
  session: Session,
  pool_name: string,
  node_name: string,
  options: SubmitOptions & { readonly force?: boolean },
): Promise<ExitStatus> {
  const effect = `The storage that ${node_name} has at the location of pool ${pool_name} then receives disks, and disks that it lacks count as lost. Check that it is mounted.`;
  await confirm(session, effect, options.force === true);
  return submitJobs(session, [[{ OP_ID: 'OP_POOL_MARK', pool_name, node_name }]], options);
}

function drain(
  session: Session,
  pool_name: string,
  options: SubmitOptions & { readonly to?: string; readonly rateLimit?: string },
): Promise<ExitStatus> {
  const { to: target_pool = null, rateLimit } = options;
  const rate_limit = rateLimit === undefined ? null : parseSize(rateLimit, '--rate-limit');
  return submitJobs(session, [[{ OP_ID: 'OP_POOL_DRAIN', pool_name, target_pool, rate_limit }]], options);
}

export function addPoolCommands(parent: Command, wrap: Wrap): void {
  const adding = addExamples(
    parent.command('add').alias('create'),
    { note: 'A directory on every node', line: 'skein storage pool add fast --dir /srv/nvme' },
    { note: 'A volume group on two nodes', line: 'skein storage pool add bulk --vg hdd --nodes n1,n2' },
  );
  for (const kind of pool_kind_names) adding.option(...kind_options[kind]);
  addSubmitOptions(
    adding.option('--nodes <nodes>', 'comma-separated nodes that have the pool (default: all)'),
  )
    .description('add existing storage as a named pool')
    .argument('<new-name>')
    .action(wrap(add));
  addSubmitOptions(addExamples(parent.command('modify'), 'skein storage pool modify bulk --nodes n1,n2,n3'))
    .description('change which nodes have a storage pool')
    .argument('<pool>')
    .option('--nodes <nodes>', 'comma-separated nodes that have the pool')
    .option('--all-nodes', 'all nodes have the pool')
    .action(wrap(modify));
  addSubmitOptions(addExamples(parent.command('mark'), 'skein storage pool mark fast n3'))
    .description("accept a node's new or replaced storage for a pool")
    .argument('<pool>')
    .argument('<node>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap(mark));
  addSubmitOptions(addExamples(parent.command('drain'), 'skein storage pool drain bulk --to fast'))
    .description('move all disks out of a storage pool, one instance at a time')
    .argument('<pool>')
    .option('--to <pool>', 'the storage pool to move to (default: the default pool of the same kind)')
    .option('--rate-limit <size>', 'copy at most this much per second, such as 50m')
    .action(wrap(drain));
  addSubmitOptions(addExamples(parent.command('remove').alias('delete'), 'skein storage pool remove bulk'))
    .description('remove an empty storage pool from the cluster; no data is deleted')
    .argument('<pool>')
    .action(
      wrap((session, pool_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_POOL_REMOVE', pool_name }]], options),
      ),
    );
}
