/**
 * `skein node`: adds, lists, modifies and removes the nodes of the cluster, and registers the other node
 * commands.
 */

import type { Command } from 'commander';
import { holding_kinds } from '../../../src/config/copies/node-holdings.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { shellWord } from '../../../src/text/escape.ts';
import { parseKeyValues, parseYesNo } from '../../options/key-values.ts';
import type { MigrationOptions } from '../../options/migration-options.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTime, type Row } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { tellRemoval } from '../../output/removal.ts';
import { list } from '../../output/sections.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { registerRestricted } from '../cluster/remote-commands.ts';
import { registerBmc } from './node-bmc.ts';
import { type ConfirmOffOptions, confirmOffCommand, describeConfirmOff } from './node-confirm-off.ts';
import {
  type DrainOptions,
  describeDrain,
  describeGoDown,
  describeUndrain,
  drainCommand,
  type GoDownOptions,
  goDownCommand,
  type UndrainOptions,
  undrainCommand,
} from './node-drain.ts';
import { describeEvacuate, type EvacuateOptions, evacuateCommand } from './node-evacuate.ts';
import { describeFenceTest, type FenceTestOptions, fenceTestCommand } from './node-fence-test.ts';
import { nodeInfoLines } from './node-info.ts';
import { describeNodeMigrate, nodeMigrateCommand } from './node-migrate.ts';
import {
  describeHealth,
  describePower,
  describePowercycle,
  healthCommand,
  type PowercycleOptions,
  type PowerOptions,
  powerCommand,
  powercycleCommand,
} from './node-power.ts';
import { awaitsNewHost } from './node-readd.ts';
import { registerNodeStorage } from './node-storage.ts';

interface AddOptions extends Pick<ModifyOptions, 'secondaryIp' | 'nodeParameters' | 'params'> {
  readonly nodeGroup?: string;
  readonly masterCapable: string;
  readonly vmCapable: string;
  readonly expires: string;
  readonly readd?: boolean;
}

interface ModifyOptions extends SubmitOptions {
  readonly force?: boolean;
  readonly masterCandidate?: string;
  readonly drained?: string;
  readonly offline?: string;
  readonly masterCapable?: string;
  readonly vmCapable?: string;
  readonly primaryIp?: string;
  readonly secondaryIp?: string;
  readonly nodeParameters?: string;
  readonly nodePowered?: string;
  readonly autoPromote?: boolean;
}

export function nodeModifyOp(name: string, options: ModifyOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: name };
  const keys = Object.keys(op).length;
  const flag = (key: string, text: string | undefined, option: string): void => {
    if (text !== undefined) op[key] = parseYesNo(text, option);
  };
  flag('master_candidate', options.masterCandidate, '-C');
  flag('drained', options.drained, '-D');
  flag('offline', options.offline, '-O');
  flag('master_capable', options.masterCapable, '--master-capable');
  flag('vm_capable', options.vmCapable, '--vm-capable');
  flag('powered', options.nodePowered, '--node-powered');
  if (options.primaryIp !== undefined) op.primary_ip = options.primaryIp;
  if (options.secondaryIp !== undefined) op.secondary_ip = options.secondaryIp;
  if (options.nodeParameters !== undefined)
    op.ndparams = parseKeyValues(options.nodeParameters, '--node-parameters');
  if (Object.keys(op).length === keys && !options.params) {
    throw usageError(
      `no changes were given for node ${name}`,
      '-D yes to drain it, -O yes to mark it offline, or --help',
    );
  }
  if (options.autoPromote) op.auto_promote = true;
  if (options.force) op.force = true;
  return op;
}

/**
 * Handles `--readd` for a node that is up. Such a node catches up with the cluster's state by itself, so only
 * its offline and drained flags need to be cleared.
 */
function clearFlags(session: Session, name: string, options: AddOptions): Promise<ExitStatus> {
  const { masterCapable: _, vmCapable: __, ...given } = options;
  if (!session.globals.ganeti)
    session.terminal.err(
      `Node ${name} is up, so it needs no join token; only its offline and drained flags are cleared.\n`,
    );
  return submitJobs(session, [[nodeModifyOp(name, { ...given, offline: 'no', drained: 'no' })]], given);
}

/**
 * Throws if the node still has instances, so that the user is not asked to confirm a job that is certain to
 * fail. The job does the full check.
 */
function checkRemovable({ name, pinst_list, sinst_list }: Row): void {
  const [primaries, secondaries] = [list(pinst_list), list(sinst_list)];
  if (primaries.length + secondaries.length === 0) return;
  const [role, names] = primaries.length > 0 ? ['primary', primaries] : ['secondary', secondaries];
  const more = names.length > 5 ? ` and ${names.length - 5} more` : '';
  throw new CliError(
    `cannot remove node ${name}: it is the ${role} node of ${names.slice(0, 5).join(', ')}${more}`,
    `skein node evacuate ${name}`,
  );
}

export const register: Register = (program, wrap) => {
  const node = program.command('node').description('add, inspect, drain and remove the cluster’s hosts');
  addExamples(
    node.command('add').alias('create'),
    'skein node add n4',
    'skein node add -g rack7 --expires 10m n4',
    { note: 'For a reinstalled host, after skein node confirm-off n2', line: 'skein node add --readd n2' },
  )
    .description('create a one-time join token and print the command to run on the new host')
    .argument('[new-name]', 'name of the new node (default: its host name)')
    .option('-g, --node-group <group>', 'node group to add it to')
    .option('--master-capable <yes|no>', 'whether the node may vote and become the leader', 'yes')
    .option('--vm-capable <yes|no>', 'whether the node may run instances', 'yes')
    .option('-s, --secondary-ip <address>', 'IP address for disk replication')
    .option('--node-parameters <params>', 'node parameters, as key=value,…')
    .option('--expires <time>', 'how long the token is valid', '1h')
    .option(
      '--readd',
      'if the node is confirmed to be off, let a reinstalled host take its place and its disks; if it is back, only clear its offline and drained flags',
    )
    .action(
      wrap(async (session, name: string | undefined, options: AddOptions) => {
        if (options.readd && name === undefined)
          throw usageError('--readd needs a node name', '--readd NODE');
        const replaces = options.readd ? name : undefined;
        if (replaces !== undefined && !(await awaitsNewHost(session, replaces)))
          return clearFlags(session, replaces, options);
        const { secondaryIp, nodeParameters } = options;
        const settings = {
          ...options.params,
          ...(secondaryIp === undefined ? {} : { secondary_ip: secondaryIp }),
          ...(nodeParameters === undefined
            ? {}
            : { ndparams: parseKeyValues(nodeParameters, '--node-parameters') }),
        };
        const made = await session.call('token.create', {
          expires_s: parseDuration(options.expires, '--expires'),
          ...(options.nodeGroup === undefined ? {} : { group: options.nodeGroup }),
          master_capable: parseYesNo(options.masterCapable, '--master-capable'),
          vm_capable: parseYesNo(options.vmCapable, '--vm-capable'),
          ...(Object.keys(settings).length === 0 ? {} : { settings }),
          ...(replaces === undefined ? {} : { replaces }),
        });
        // With `--readd`, the join token already names the node that the reinstalled host replaces, so the
        // command needs no `--name`.
        const naming = name === undefined || options.readd ? '' : `--name ${shellWord(name)} `;
        const command = `skein join ${naming}${made.token}`;
        if (session.globals.json) {
          session.printJson({ ...made, command });
          return exit_status.ok;
        }
        session.terminal.err(
          `Run this on the new host before ${formatTime(made.expires)} UTC. The token works once:\n\n`,
        );
        session.print(command);
        session.terminal.err(`\nTo revoke it: skein node revoke-token ${made.id}\n`);
        return exit_status.ok;
      }),
    );
  addExamples(node.command('revoke-token'), 'skein node revoke-token TOKEN_ID')
    .description('revoke a join token from `node add`')
    .argument('<token-id>')
    .action(
      wrap(async (session, id: string) => {
        await session.call('token.revoke', { id });
        tellRemoval(session, `Revoked join token ${id}`);
      }),
    );
  addListOptions(
    addExamples(node.command('list'), 'skein node list', 'skein node list -o +health,health_reason'),
  )
    .description('list nodes; names may contain * and ?')
    .argument('[nodes...]')
    .action(
      wrap((session, names: string[], options: ListOptions, command: Command) =>
        // Only `skein node list` adds columns. Scripts rely on the default columns of `gnt-node list`.
        printList(
          session,
          'node',
          names,
          options,
          null,
          command.parent?.name() === 'node' ? ['condition', 'flags', 'version'] : [],
        ),
      ),
    );
  addListFields(node, wrap, 'node');
  addExamples(node.command('info'), 'skein node info n2')
    .alias('show')
    .description('show the details of nodes')
    .argument('[nodes...]')
    .option('--stale', 'read this node’s local data, which may be out of date')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'node', names, true, options.stale === true, nodeInfoLines),
      ),
    );
  addSubmitOptions(addExamples(node.command('modify'), 'skein node modify --drained yes n2'))
    .description('change a node’s role, flags, addresses and parameters')
    .argument('<node>')
    .option('-f, --force', 'skip checks, even those that protect instances and their data')
    .option('-C, --master-candidate <yes|no>', 'whether the node is preferred as a voter')
    .option('-D, --drained <yes|no>', 'whether to keep new instances off the node')
    .option('-O, --offline <yes|no>', 'whether the node is marked offline')
    .option('--master-capable <yes|no>', 'whether the node may vote and become the leader')
    .option('--vm-capable <yes|no>', 'whether the node may run instances')
    .option('--primary-ip <address>', 'IP address at which other nodes reach it; its guests keep running')
    .option('-s, --secondary-ip <address>', 'IP address for disk replication')
    .option('--node-parameters <params>', 'node parameters, as key=value,…')
    .option('--node-powered <yes|no>', 'correct the recorded power state; does not power the node on or off')
    .option('--auto-promote', 'promote another node if this one is the last master candidate')
    .action(
      wrap((session, name: string, options: ModifyOptions) =>
        submitJobs(session, [[nodeModifyOp(name, options)]], options),
      ),
    );
  addSubmitOptions(addExamples(node.command('rename'), 'skein node rename n2 rack1-host2'))
    .description('give a node another name; its guests keep running')
    .argument('<node>')
    .argument('<new-name>')
    .action(
      wrap((session, node_name: string, new_name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_NODE_SET_PARAMS', node_name, new_name }]], options),
      ),
    );
  describePowercycle(addExamples(node.command('powercycle'), 'skein node powercycle n2')).action(
    wrap((session, name: string, options: PowercycleOptions) => powercycleCommand(session, name, options)),
  );
  describePower(
    addExamples(node.command('power'), 'skein node power status', 'skein node power on n2'),
  ).action(
    wrap((session, word: string, names: string[], options: PowerOptions) =>
      powerCommand(session, word, names, options),
    ),
  );
  registerBmc(node, wrap);
  describeHealth(addExamples(node.command('health'), 'skein node health n2')).action(
    wrap((session, names: string[], options: PowerOptions) => healthCommand(session, names, options)),
  );
  describeConfirmOff(
    addExamples(node.command('confirm-off'), 'skein node confirm-off n3 --reason "power cable pulled"').alias(
      'vouch-off',
    ),
  ).action(
    wrap((session, name: string, options: ConfirmOffOptions) => confirmOffCommand(session, name, options)),
  );
  describeFenceTest(addExamples(node.command('fence-test'), 'skein node fence-test n3')).action(
    wrap((session, name: string, options: FenceTestOptions) => fenceTestCommand(session, name, options)),
  );
  describeEvacuate(
    addExamples(
      node.command('evacuate'),
      'skein node evacuate --dry-run n2',
      'skein node evacuate --secondary-only --to n4 n2',
    ),
  ).action(
    wrap((session, name: string, options: EvacuateOptions) => evacuateCommand(session, name, options)),
  );
  describeDrain(addExamples(node.command('drain'), 'skein node drain n2')).action(
    wrap((session, name: string, options: DrainOptions) => drainCommand(session, name, options)),
  );
  describeUndrain(addExamples(node.command('undrain'), 'skein node undrain n2')).action(
    wrap((session, name: string, options: UndrainOptions) => undrainCommand(session, name, options)),
  );
  describeGoDown(
    addExamples(node.command('prepare-shutdown'), 'skein node prepare-shutdown --time-limit 5m').alias(
      'go-down',
    ),
  ).action(
    wrap((session, name: string | undefined, options: GoDownOptions) =>
      goDownCommand(session, name, options),
    ),
  );
  describeNodeMigrate(addExamples(node.command('migrate'), 'skein node migrate n2')).action(
    wrap((session, name: string, options: MigrationOptions) => nodeMigrateCommand(session, name, options)),
  );
  addExamples(node.command('leave'), 'skein node leave')
    .description('reset this host after it was removed from its cluster; stops its guests')
    .option(
      '-f, --force',
      'leave even if this host is still a member or the cluster is unreachable, and do not ask',
    )
    .action(
      wrap(async (session, options: { readonly force?: boolean }) => {
        const { guests, name } = await session.call('status', {});
        const names = guests.map((guest) => guest.name).join(', ') || 'none';
        const loss = `This will stop the guests on this host (${names}), and ${name} will leave the cluster.`;
        await confirm(session, loss, options.force === true || guests.length === 0);
        const left = await session.call('cluster.leave', { force: options.force === true });
        if (session.globals.json) session.printJson(left);
        else session.print(`This host has left cluster ${left.cluster_name}. Next: skein join TOKEN`);
      }),
    );
  addSubmitOptions(addExamples(node.command('remove').alias('delete'), 'skein node remove n3'))
    .description('remove a node that has no instances from the cluster')
    .argument('<node>')
    .option(
      '--give-up <kinds>',
      `lose the data that only this node has: ${holding_kinds.join(', ')}; separated by commas`,
    )
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(
        async (
          session,
          name: string,
          options: SubmitOptions & { readonly force?: boolean; readonly giveUp?: string },
        ) => {
          const give_up = options.giveUp?.split(',').map((kind) => kind.trim());
          // `gnt-node remove` does not ask for confirmation, as in Ganeti, because scripts rely on that.
          if (!options.force && !session.globals.ganeti) {
            const row = await session.queryOne('node', name);
            checkRemovable(row);
            const loss = `This will remove node ${row.name} from the cluster${give_up ? `, and give up its ${give_up.join(', ')}` : ''}. To rejoin, it needs a new join token.`;
            await confirm(session, loss, false);
          }
          return submitJobs(
            session,
            [[{ OP_ID: 'OP_NODE_REMOVE', node_name: name, ...(give_up && { give_up }) }]],
            options,
          );
        },
      ),
    );
  registerRestricted(node, wrap);
  registerNodeStorage(node, wrap);
};
