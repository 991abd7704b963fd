/** `skein node`: members of the cluster. */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { shellWord } from '../../../src/text/escape.ts';
import { parseKeyValues, parseYesNo } from '../../options/key-values.ts';
import type { MigrationOptions } from '../../options/migration-options.ts';
import { parseDuration } from '../../options/sizes.ts';
import { formatTime } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { confirm } from '../../runtime/confirm.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { registerRestricted } from '../remote-commands.ts';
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
  if (options.secondaryIp !== undefined) op.secondary_ip = options.secondaryIp;
  if (options.nodeParameters !== undefined)
    op.ndparams = parseKeyValues(options.nodeParameters, '--node-parameters');
  if (Object.keys(op).length === keys && !options.params) {
    throw usageError(
      `nothing to change on ${name} was given`,
      '-D yes to drain it, -O yes to mark it offline, or --help',
    );
  }
  if (options.autoPromote) op.auto_promote = true;
  if (options.force) op.force = true;
  return op;
}

/** A host that is back catches up by itself: of Ganeti's `--readd` only the flags are left to do. */
async function readd(session: Session, name: string | undefined, options: AddOptions): Promise<ExitStatus> {
  if (name === undefined) throw usageError('--readd: no node was named', '--readd NODE');
  const { health } = await session.queryOne('node', name);
  if (health === 'lost' || health === 'fenced')
    throw new CliError(
      `node ${name} is ${health}: expected it to be back`,
      `start skeind there; if the host was installed anew: skein node remove ${name}, then skein node add ${name}`,
    );
  const { masterCapable: _, vmCapable: __, ...given } = options;
  return submitJobs(session, [[nodeModifyOp(name, { ...given, offline: 'no', drained: 'no' })]], given);
}

export const register: Register = (program, wrap) => {
  const node = program.command('node').description('hosts of the cluster');
  node
    .command('add')
    .description('make a one-time token and say what to type on the new host')
    .argument('[new-name]', 'name of the new node; left out: its host name')
    .option('-g, --node-group <group>', 'the group it comes into')
    .option('--master-capable <yes|no>', 'whether it may vote and lead', 'yes')
    .option('--vm-capable <yes|no>', 'whether it may run instances', 'yes')
    .option('-s, --secondary-ip <address>', 'address for replication')
    .option('--node-parameters <params>', 'key=value,…')
    .option('--expires <time>', 'how long the token is good', '1h')
    .option('--readd', 'no token: a node that is back is neither offline nor drained any more')
    .action(
      wrap(async (session, name: string | undefined, options: AddOptions) => {
        if (options.readd) return readd(session, name, options);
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
        });
        const command = `skein join ${name === undefined ? '' : `--name ${shellWord(name)} `}${made.token}`;
        if (session.globals.json) {
          session.printJson({ ...made, command });
          return exit_status.ok;
        }
        session.terminal.err(
          `Type this on the new host, before ${formatTime(made.expires)} UTC; it works once:\n\n`,
        );
        session.print(command);
        session.terminal.err(`\nTo take it back: skein node revoke-token ${made.id}\n`);
        return exit_status.ok;
      }),
    );
  node
    .command('revoke-token')
    .description('make a token of `node add` worthless')
    .argument('<token-id>')
    .action(wrap(async (session, id: string) => void (await session.call('token.revoke', { id }))));
  addListOptions(node.command('list'))
    .description('table of nodes; names may have * and ?')
    .argument('[nodes...]')
    .action(
      wrap((session, names: string[], options: ListOptions, list: Command) =>
        // Scripts know the columns of gnt-node.
        printList(
          session,
          'node',
          names,
          options,
          null,
          list.parent?.name() === 'node' ? ['condition', 'flags'] : [],
        ),
      ),
    );
  addListFields(node, wrap, 'node');
  node
    .command('info')
    .alias('show')
    .description('everything about nodes')
    .argument('[nodes...]')
    .option('--stale', 'answer from this node’s own copy')
    .action(
      wrap((session, names: string[], options: { readonly stale?: boolean }) =>
        printInfo(session, 'node', names, true, options.stale === true),
      ),
    );
  addSubmitOptions(node.command('modify'))
    .description('change roles, flags and parameters')
    .argument('<node>')
    .option('-f, --force', 'skip checks')
    .option('-C, --master-candidate <yes|no>', 'it may vote')
    .option('-D, --drained <yes|no>', 'it gets no new instances')
    .option('-O, --offline <yes|no>', 'it is known to be away')
    .option('--master-capable <yes|no>', 'whether it may vote and lead')
    .option('--vm-capable <yes|no>', 'whether it may run instances')
    .option('-s, --secondary-ip <address>', 'address for replication')
    .option('--node-parameters <params>', 'key=value,…')
    .option('--node-powered <yes|no>', 'correct the record of its power; switches nothing')
    .option('--auto-promote', 'if it is the last master candidate, make another node one')
    .action(
      wrap((session, name: string, options: ModifyOptions) =>
        submitJobs(session, [[nodeModifyOp(name, options)]], options),
      ),
    );
  describePowercycle(node.command('powercycle')).action(
    wrap((session, name: string, options: PowercycleOptions) => powercycleCommand(session, name, options)),
  );
  describePower(node.command('power')).action(
    wrap((session, word: string, names: string[], options: PowerOptions) =>
      powerCommand(session, word, names, options),
    ),
  );
  describeHealth(node.command('health')).action(
    wrap((session, names: string[], options: PowerOptions) => healthCommand(session, names, options)),
  );
  describeConfirmOff(node.command('confirm-off').alias('vouch-off')).action(
    wrap((session, name: string, options: ConfirmOffOptions) => confirmOffCommand(session, name, options)),
  );
  describeFenceTest(node.command('fence-test')).action(
    wrap((session, name: string, options: FenceTestOptions) => fenceTestCommand(session, name, options)),
  );
  describeEvacuate(node.command('evacuate')).action(
    wrap((session, name: string, options: EvacuateOptions) => evacuateCommand(session, name, options)),
  );
  describeDrain(node.command('drain')).action(
    wrap((session, name: string, options: DrainOptions) => drainCommand(session, name, options)),
  );
  describeUndrain(node.command('undrain')).action(
    wrap((session, name: string, options: UndrainOptions) => undrainCommand(session, name, options)),
  );
  describeGoDown(node.command('prepare-shutdown').alias('go-down')).action(
    wrap((session, name: string | undefined, options: GoDownOptions) =>
      goDownCommand(session, name, options),
    ),
  );
  describeNodeMigrate(node.command('migrate')).action(
    wrap((session, name: string, options: MigrationOptions) => nodeMigrateCommand(session, name, options)),
  );
  node
    .command('leave')
    .description('make this host forget a cluster that removed it; ends its guests')
    .option('-f, --force', 'even if the cluster knows this host or cannot be asked; does not ask you either')
    .action(
      wrap(async (session, options: { readonly force?: boolean }) => {
        const { guests, name } = await session.call('status', {});
        const names = guests.map((guest) => guest.name).join(', ') || 'none';
        const loss = `This will end the guests on this host (${names}), and ${name} will be in no cluster.`;
        await confirm(session.terminal, loss, options.force === true || guests.length === 0);
        const left = await session.call('cluster.leave', { force: options.force === true });
        if (session.globals.json) session.printJson(left);
        else session.print(`This host has left cluster ${left.cluster_name}. Next: skein join TOKEN`);
      }),
    );
  addSubmitOptions(node.command('remove'))
    .description('take a node that owns no instances out of the cluster')
    .argument('<node>')
    .option('-f, --force', 'do not ask')
    .action(
      wrap(async (session, name: string, options: SubmitOptions & { readonly force?: boolean }) => {
        // Ganeti's does not ask, and scripts count on that.
        if (!options.force && !session.globals.ganeti) {
          const row = await session.queryOne('node', name);
          const loss = `This will remove node ${row.name} from the cluster for good; to return it needs a new token.`;
          await confirm(session.terminal, loss, false);
        }
        return submitJobs(session, [[{ OP_ID: 'OP_NODE_REMOVE', node_name: name }]], options);
      }),
    );
  registerRestricted(node, wrap);
  registerNodeStorage(node, wrap);
};
