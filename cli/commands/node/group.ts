/** `skein group`: node groups, their parameters and policies, and which nodes are in them. */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { shellWord } from '../../../src/text/escape.ts';
import { collect } from '../../options/collect.ts';
import {
  addIPolicyOptions,
  type IPolicyOptions,
  ipolicyOf,
  specOptions,
} from '../../options/ipolicy-options.ts';
import { parseKeyValues } from '../../options/key-values.ts';
import { diskParams } from '../../options/param-types.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface ParamOptions extends SubmitOptions, IPolicyOptions {
  readonly allocPolicy?: string;
  readonly nodeParameters?: string;
  readonly diskParameters?: readonly string[];
}

/** Returns the opcode parameters that `add` and `modify` share. */
function groupParams(options: ParamOptions): Readonly<Record<string, unknown>> {
  const { allocPolicy, nodeParameters, diskParameters } = options;
  const ipolicy = ipolicyOf(options);
  if (allocPolicy !== undefined && !['preferred', 'last_resort', 'unallocable'].includes(allocPolicy))
    throw usageError(
      `--alloc-policy: invalid value "${allocPolicy}"`,
      'preferred, last_resort or unallocable',
    );
  return {
    ...(allocPolicy === undefined ? {} : { alloc_policy: allocPolicy }),
    ...(ipolicy === undefined ? {} : { ipolicy }),
    ...(nodeParameters === undefined
      ? {}
      : { ndparams: parseKeyValues(nodeParameters, '--node-parameters') }),
    ...(diskParameters === undefined ? {} : { diskparams: diskParams(diskParameters) }),
  };
}

export function groupModifyOp(name: string, options: ParamOptions): OpInput {
  const changes = groupParams(options);
  if (Object.keys(changes).length === 0 && !options.params)
    throw usageError(
      `nothing to change on ${name}: no option was given`,
      '--alloc-policy last_resort, --ipolicy-vcpu-ratio 4 or --help',
    );
  return { OP_ID: 'OP_GROUP_SET_PARAMS', group_name: name, ...changes };
}

function addParamOptions(command: Command): Command {
  return addSubmitOptions(addIPolicyOptions(command, false))
    .option(
      '--alloc-policy <policy>',
      'whether new instances are placed in the group: preferred, last_resort or unallocable',
    )
    .option('--node-parameters <params>', 'default parameters of its nodes: key=value,…')
    .option(
      '-D, --disk-parameters <template:params>',
      'parameters of its disks, such as mirror:resync-rate=10240 (KiB/s)',
      collect,
    );
}

export const register: Register = (program, wrap) => {
  const group = program.command('group').description('manage node groups');
  addListOptions(addExamples(group.command('list'), 'skein group list'))
    .description('list node groups')
    .argument('[groups...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'group', names, options)),
    );
  addListFields(group, wrap, 'group');
  addParamOptions(addExamples(group.command('add').alias('create'), 'skein group add rack2'))
    .description('create a node group')
    .argument('<name>')
    .action(
      wrap((session, name: string, options: ParamOptions) =>
        submitJobs(
          session,
          [[{ OP_ID: 'OP_GROUP_ADD', group_name: name, ...groupParams(options) }]],
          options,
        ),
      ),
    );
  addParamOptions(addExamples(group.command('modify'), 'skein group modify --alloc-policy last_resort rack2'))
    .description('change the parameters of a node group; the value `default` resets a parameter')
    .argument('<group>')
    .action(
      wrap((session, name: string, options: ParamOptions) =>
        submitJobs(session, [[groupModifyOp(name, options)]], options),
      ),
    );
  addSubmitOptions(addExamples(group.command('rename'), 'skein group rename rack2 room-b'))
    .description('rename a node group')
    .argument('<group>')
    .argument('<new-name>')
    .action(
      wrap((session, group_name: string, new_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_GROUP_RENAME', group_name, new_name }]], options),
      ),
    );
  addSubmitOptions(addExamples(group.command('remove').alias('delete'), 'skein group remove rack2'))
    .description('remove a node group that has no nodes')
    .argument('<group>')
    .action(
      wrap((session, group_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_GROUP_REMOVE', group_name }]], options),
      ),
    );
  addSubmitOptions(addExamples(group.command('assign-nodes'), 'skein group assign-nodes rack2 n4 n5'))
    .description('move nodes into a node group')
    .argument('<group>')
    .argument('<nodes...>')
    .option('-f, --force', 'continue even if the replicas of an instance end up in different groups')
    .action(
      wrap(
        (
          session,
          group_name: string,
          nodes: string[],
          options: SubmitOptions & { readonly force?: boolean },
        ) => {
          const force = options.force === true ? { force: true } : {};
          return submitJobs(
            session,
            [[{ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name, nodes, ...force }]],
            options,
          );
        },
      ),
    );
  addExamples(group.command('show-ispecs-cmd'), 'skein group show-ispecs-cmd rack2')
    .description('print the commands that reproduce the size limits of the groups’ instance policies')
    .argument('[groups...]')
    .option('--include-defaults', 'include the limits inherited from the cluster')
    .action(
      wrap(async (session, names: string[], options: { readonly includeDefaults?: boolean }) => {
        for (const row of await session.query('group', names, false)) {
          const specs = specOptions(row, options.includeDefaults ? 'ipolicy' : 'custom_ipolicy');
          session.print(
            `skein group modify ${shellWord(String(row.name))} ${specs === '' ? '--ipolicy-bounds-specs default' : specs}`,
          );
        }
      }),
    );
  addExamples(group.command('info'), 'skein group info rack2')
    .alias('show')
    .description('show the details of node groups')
    .argument('[groups...]')
    .option('--stale', 'use this node’s local data, which may be out of date')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'group', names, true, options.stale === true),
      ),
    );
};
