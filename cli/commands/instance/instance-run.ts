/**
 * `skein instance startup`, `shutdown` and `reboot`. As in Ganeti, each named or selected instance gets its
 * own job.
 */
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { parseHypervisorParams } from '../../options/key-values.ts';
import { parseBackendParams, typeHypervisorParams } from '../../options/param-types.ts';
import { parseDuration } from '../../options/sizes.ts';
import type { Row } from '../../output/fields.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

/** The options that say how the arguments select instances, with their help texts. */
const selectors = {
  instance: 'the arguments are instances (the default)',
  node: 'the arguments are nodes: select the instances that have them as primary or secondary node',
  primary: 'like --node, but only as primary node',
  secondary: 'like --node, but only as secondary node',
  tags: 'the arguments are tags: select the instances that have one of them',
  nodeTags: 'like --node, but the arguments are node tags',
  priNodeTags: 'like --primary, but the arguments are node tags',
  secNodeTags: 'like --secondary, but the arguments are node tags',
  all: 'select all instances',
} as const;
type Selector = keyof typeof selectors;

export interface SelectOptions extends SubmitOptions, Partial<Readonly<Record<Selector, boolean>>> {
  readonly forceMultiple?: boolean;
}

const flagOf = (selector: string): string =>
  `--${selector.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** Adds the options that select instances: by name, by node, by tag, or all. */
export function addSelectOptions(command: Command): Command {
  addSubmitOptions(command);
  for (const [selector, help] of Object.entries(selectors)) command.option(flagOf(selector), help);
  return command.option(
    '--force-multiple',
    'do not ask for confirmation when several instances are selected',
  );
}

/**
 * Returns the selector option that was given, or `instance` if there is none. Throws if there are several.
 */
export function selectorOf(options: SelectOptions): Selector {
  const given = (Object.keys(selectors) as Selector[]).filter((selector) => options[selector] === true);
  if (given.length > 1)
    throw usageError(`${given.map(flagOf).join(' and ')} cannot be used together`, 'only one of them');
  return given[0] ?? 'instance';
}

const includesAny = (value: unknown, wanted: readonly string[]): boolean =>
  Array.isArray(value) && (value as unknown[]).some((one) => wanted.includes(String(one)));

/**
 * Returns the names of the instances that the selector matches. It does not handle the selector `instance`.
 */
async function matching(
  session: Session,
  selector: Selector,
  args: readonly string[],
): Promise<readonly string[]> {
  const by_tag = selector.endsWith('odeTags');
  const of_nodes = by_tag || ['node', 'primary', 'secondary'].includes(selector);
  const hosts = of_nodes ? await session.query('node', by_tag ? [] : args, false, ['name', 'tags']) : [];
  const nodes = hosts.filter((row) => !by_tag || includesAny(row.tags, args)).map((row) => String(row.name));
  const means: Readonly<Record<string, (row: Row) => boolean>> = {
    all: () => true,
    tags: (row) => includesAny(row.tags, args),
    primary: (row) => nodes.includes(String(row.pnode)),
    secondary: (row) => includesAny(row.snodes, nodes),
    node: (row) => nodes.includes(String(row.pnode)) || includesAny(row.snodes, nodes),
  };
  const like = { nodeTags: 'node', priNodeTags: 'primary', secNodeTags: 'secondary' } as const;
  const fits = means[by_tag ? like[selector as keyof typeof like] : selector]!;
  const rows = await session.query('instance', [], false, ['name', 'pnode', 'snodes', 'tags']);
  return rows.filter(fits).map((row) => String(row.name));
}

const spoken: Readonly<Record<string, string>> = { startup: 'start', shutdown: 'shut down' };

/**
 * Returns the names of the selected instances. It asks for confirmation, unless exactly one instance was
 * given by name or nothing matches.
 */
async function selectInstances(
  session: Session,
  verb: string,
  args: readonly string[],
  options: SelectOptions,
): Promise<readonly string[]> {
  const selector = selectorOf(options);
  if (selector === 'all' && args.length > 0)
    throw usageError(`--all takes no names, but "${args[0]}" was given`, 'either --all or names');
  if (selector !== 'all' && args.length === 0)
    throw usageError('no instance was given', `skein instance ${verb} NAME, or --all`);
  const chosen = selector === 'instance' ? args : await matching(session, selector, args);
  if (chosen.length === 0 || (selector === 'instance' && chosen.length === 1)) return chosen;
  const many = `${chosen.length} instance${chosen.length === 1 ? '' : 's'}`;
  const loss = `This will ${spoken[verb] ?? verb} ${many}: ${chosen.join(', ')}.${verb === 'reinstall' ? ' All data on their disks will be lost.' : ''}`;
  await confirm(session, loss, options.forceMultiple === true, '--force-multiple');
  return chosen;
}

/** Submits one job with a single opcode for each selected instance. */
export async function runOnAll(
  session: Session,
  verb: string,
  args: readonly string[],
  options: SelectOptions,
  op: (name: string) => OpInput,
): Promise<ExitStatus> {
  const names = await selectInstances(session, verb, args, options);
  if (names.length === 0) {
    session.terminal.err('skein: no instance matches: nothing to do\n');
    // `gnt-instance` fails here, because Ganeti scripts take success to mean that the guests were stopped or
    // started.
    return session.globals.ganeti && !options.all ? exit_status.failure : exit_status.ok;
  }
  return submitJobs(
    session,
    names.map((name) => [op(name)]),
    options,
  );
}

interface StartupOptions extends SelectOptions {
  readonly hypervisorParameters?: string;
  readonly backendParameters?: string;
  readonly ignoreOffline?: boolean;
  readonly remember: boolean;
  readonly paused?: boolean;
  readonly force?: boolean;
}

export function startupOp(name: string, options: StartupOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_STARTUP',
    instance_name: name,
  };
  if (options.force) op.force = true;
  if (options.hypervisorParameters !== undefined) {
    op.hvparams = typeHypervisorParams(parseHypervisorParams(options.hypervisorParameters, '-H').values);
  }
  if (options.backendParameters !== undefined) op.beparams = parseBackendParams(options.backendParameters);
  if (options.ignoreOffline) op.ignore_offline_nodes = true;
  if (!options.remember) op.no_remember = true;
  if (options.paused) op.startup_paused = true;
  return op;
}

interface ShutdownOptions extends SelectOptions {
  readonly timeout?: string;
  readonly ignoreOffline?: boolean;
  readonly remember: boolean;
  readonly force?: boolean;
}

export function shutdownOp(name: string, options: ShutdownOptions): OpInput {
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_SHUTDOWN',
    instance_name: name,
  };
  if (options.force) op.force = true;
  if (options.timeout !== undefined) op.timeout = parseDuration(options.timeout, '--timeout');
  if (options.ignoreOffline) op.ignore_offline_nodes = true;
  if (!options.remember) op.no_remember = true;
  return op;
}

interface RebootOptions extends SelectOptions {
  readonly type: string;
  readonly shutdownTimeout?: string;
}

export function rebootOp(name: string, options: RebootOptions): OpInput {
  if (!['soft', 'hard', 'full'].includes(options.type)) {
    throw usageError(`invalid reboot type "${options.type}"`, 'soft, hard or full');
  }
  const op: Record<string, unknown> & { OP_ID: string } = {
    OP_ID: 'OP_INSTANCE_REBOOT',
    instance_name: name,
    reboot_type: options.type,
  };
  if (options.shutdownTimeout !== undefined)
    op.shutdown_timeout = parseDuration(options.shutdownTimeout, '--shutdown-timeout');
  return op;
}

export function registerInstanceRun(parent: Command, wrap: Wrap): void {
  addSelectOptions(
    addExamples(parent.command('startup'), 'skein instance start web1', {
      note: 'Start all instances with the tag prod',
      line: 'skein instance start --tags prod',
    }).alias('start'),
  )
    .description('start instances')
    .argument('[instances...]')
    .option('-f, --force', 'accepted for compatibility with Ganeti; has no effect')
    .option(
      '-H, --hypervisor-parameters <params>',
      'key=value,… for this start only (see `skein instance list-parameters`)',
    )
    .option('-B, --backend-parameters <params>', 'memory and CPUs for this start only, such as memory=2g')
    .option('--ignore-offline', 'if its node is offline, only record that the instance should run')
    .option('--no-remember', 'do not record that the instance should run')
    .option('--paused', 'start the instance paused')
    .action(
      wrap(async (session, names: string[], options: StartupOptions) =>
        runOnAll(session, 'startup', names, options, (name) => startupOp(name, options)),
      ),
    );
  addSelectOptions(
    addExamples(parent.command('shutdown'), 'skein instance stop web1', {
      note: 'Power off at once',
      line: 'skein instance stop --timeout 0 web1',
    }).alias('stop'),
  )
    .description('shut instances down, and power them off after a timeout')
    .argument('[instances...]')
    .option('-f, --force', 'also accept an instance that is marked offline')
    .option('--timeout <time>', 'time for the guest to shut down before it is powered off (default: 2m)')
    .option('--ignore-offline', 'allow it on an offline node, which kills the guest once it answers')
    .option('--no-remember', 'do not record that the instance should be stopped')
    .action(
      wrap(async (session, names: string[], options: ShutdownOptions) =>
        runOnAll(session, 'shutdown', names, options, (name) => shutdownOp(name, options)),
      ),
    );
  addSelectOptions(addExamples(parent.command('reboot'), 'skein instance reboot web1'))
    .description('reboot instances, and start those that are stopped')
    .argument('[instances...]')
    .option('-t, --type <type>', 'hard or full (shut down, then start), soft (reset at once)', 'hard')
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down in a hard or full reboot (default: 2m)',
    )
    .action(
      wrap(async (session, names: string[], options: RebootOptions) =>
        runOnAll(session, 'reboot', names, options, (name) => rebootOp(name, options)),
      ),
    );
}
