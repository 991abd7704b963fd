/**
 * `skein import undo`: gives an instance back to Ganeti. It applies to instances that were taken over in
 * place, which means that their disks were not copied.
 */
import type { Command } from 'commander';
import { ganeti_config_path } from '../../../src/ganeti/takeover-steps.ts';
import { wayBackProblems } from '../../../src/ganeti/way-back.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';
import { readDocument } from './ganeti-file.ts';

interface ReleaseOptions extends SubmitOptions {
  readonly ganetiConfig: string;
  readonly shutdownTimeout?: string;
  readonly ignoreGaneti?: boolean;
}

/**
 * Throws unless Ganeti's configuration still matches the instance. Resolves with the primary node that the
 * instance had during the comparison.
 */
async function compareWithGaneti(session: Session, name: string, path: string): Promise<string> {
  const { uuid } = await session.queryOne('instance', name);
  const document = readDocument(path, session.terminal.cwd);
  const present = await session.call('config.get', {});
  const instance = present.instances.find((each) => each.uuid === uuid);
  if (instance === undefined) throw new CliError(`there is no instance ${name}`, 'skein instance list');
  const problems = wayBackProblems(document, present, instance);
  if (problems.length === 0) return instance.primary_node;
  throw new CliError(
    `Ganeti cannot take instance ${instance.name} back as it is: ${problems.join('; ')}`,
    'undo the change, or pass --ignore-ganeti and correct the instance in Ganeti (see the migration guide)',
  );
}

async function release(session: Session, name: string, options: ReleaseOptions): Promise<ExitStatus> {
  const { shutdownTimeout } = options;
  const timeout =
    shutdownTimeout === undefined
      ? {}
      : { shutdown_timeout: parseDuration(shutdownTimeout, '--shutdown-timeout') };
  const compared = options.ignoreGaneti
    ? {}
    : { if_node: await compareWithGaneti(session, name, options.ganetiConfig) };
  return await submitJobs(
    session,
    [[{ OP_ID: 'OP_INSTANCE_RELEASE', instance_name: name, ...timeout, ...compared }]],
    options,
  );
}

export function registerUndo(parent: Command, wrap: Wrap): void {
  addSubmitOptions(addExamples(parent.command('undo'), 'skein import undo web1'))
    .description(
      'give an instance that was taken over in place back to Ganeti: stop it and forget it, but keep its volumes',
    )
    .argument('<instance>')
    .option(
      '--ganeti-config <file>',
      'Ganeti’s config.data, to compare the instance with',
      ganeti_config_path,
    )
    .option(
      '--shutdown-timeout <time>',
      'time for the guest to shut down before it is powered off (default: 2m)',
    )
    .option(
      '--ignore-ganeti',
      'release it even if Ganeti does not have it, or has other disks or nodes for it',
    )
    .action(wrap(release));
}
