/** `skein group`: node groups, their parameters and policies, and which nodes are in them. */
import type { Command } from 'commander';
import type { OpInput } from '../../src/config/model.ts';
import { shellWord } from '../../src/text/escape.ts';
import { collect } from '../options/collect.ts';
import {
  addIPolicyOptions,
  type IPolicyOptions,
  ipolicyOf,
  specOptions,
} from '../options/ipolicy-options.ts';
import { parseKeyValues } from '../options/key-values.ts';
import { diskParams } from '../options/param-types.ts';
import { printInfo } from '../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

interface ParamOptions extends SubmitOptions, IPolicyOptions {
  readonly allocPolicy?: string;
  readonly nodeParameters?: string;
  readonly diskParameters?: readonly string[];
}

/** What `add` and `modify` have in common. */
function groupParams(options: ParamOptions): Readonly<Record<string, unknown>> {
  const { allocPolicy, nodeParameters, diskParameters } = options;
  const ipolicy = ipolicyOf(options);
  if (allocPolicy !== undefined && !['preferred', 'last_resort', 'unallocable'].includes(allocPolicy))
    throw usageError(`--alloc-policy "${allocPolicy}" is not known`, 'preferred, last_resort or unallocable');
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
      `nothing to change on ${name} was given`,
      '--alloc-policy last_resort, --ipolicy-vcpu-ratio 4 or --help',
    );
  return { OP_ID: 'OP_GROUP_SET_PARAMS', group_name: name, ...changes };
}

function addParamOptions(command: Command): Command {
  return addSubmitOptions(addIPolicyOptions(command, false))
    .option('--alloc-policy <policy>', 'whether placement uses it: preferred, last_resort or unallocable')
    .option('--node-parameters <params>', 'of its nodes: key=value,…')
    .option(
      '-D, --disk-parameters <template:params>',
      'of its disks: mirror:resync-rate=KIB_A_SECOND',
      collect,
    );
}

export const register: Register = (program, wrap) => {
  const group = program.command('group').description('node groups');
  addListOptions(group.command('list'))
    .description('table of node groups')
    .argument('[groups...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'group', names, options)),
    );
  addListFields(group, wrap, 'group');
  addParamOptions(group.command('add'))
    .description('make a node group, with a policy of its own at once')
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
  addParamOptions(group.command('modify'))
    .description('change parameters of a node group; `default` takes one back')
    .argument('<group>')
    .action(
      wrap((session, name: string, options: ParamOptions) =>
        submitJobs(session, [[groupModifyOp(name, options)]], options),
      ),
    );
  addSubmitOptions(group.command('rename'))
    .description('give a node group another name')
    .argument('<group>')
    .argument('<new-name>')
    .action(
      wrap((session, group_name: string, new_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_GROUP_RENAME', group_name, new_name }]], options),
      ),
    );
  addSubmitOptions(group.command('remove'))
    .description('remove a node group that has no nodes')
    .argument('<group>')
    .action(
      wrap((session, group_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_GROUP_REMOVE', group_name }]], options),
      ),
    );
  addSubmitOptions(group.command('assign-nodes'))
    .description('put nodes into a group')
    .argument('<group>')
    .argument('<nodes...>')
    .option('-f, --force', 'even if copies of an instance come to be in different groups')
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
  group
    .command('show-ispecs-cmd')
    .description('the commands that set the specs of the groups’ own instance policies as they are')
    .argument('[groups...]')
    .option('--include-defaults', 'also what they inherit')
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
  group
    .command('info')
    .alias('show')
    .description('everything about node groups')
    .argument('[groups...]')
    .option('--stale', 'answer from this node’s own copy')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'group', names, true, options.stale === true),
      ),
    );
};
