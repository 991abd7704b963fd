/** `skein os`: lists the OS definitions on the nodes, and changes their cluster-wide settings. */
import type { OpInput } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseYesNo } from '../../options/key-values.ts';
import {
  addOsParameterOptions,
  type OsParameterOptions,
  osParametersOf,
} from '../../options/os-parameters.ts';
import { hvParams } from '../../options/param-types.ts';
import type { Row } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { addListFields } from '../../output/list.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

/** Returns `NAME+VARIANT` for each variant of an OS definition, or just its name if it has no variants. */
export function osNames(row: Row): readonly string[] {
  const name = String(row.name);
  const variants = Array.isArray(row.variants) ? (row.variants as unknown[]).map(String) : [];
  return variants.length === 0 || name.includes('+')
    ? [name]
    : variants.map((variant) => `${name}+${variant}`);
}

async function list(session: Session, headers: boolean): Promise<void> {
  const rows = await session.query('os', [], false);
  const usable = rows.filter((row) => row.valid !== false && row.hidden !== true && row.blacklisted !== true);
  if (session.globals.json) {
    session.printJson(rows);
    return;
  }
  session.printLines([...(headers ? ['Name'] : []), ...usable.flatMap(osNames)]);
}

interface ModifyOptions extends SubmitOptions, OsParameterOptions {
  readonly force?: boolean;
  readonly hidden?: string;
  readonly blacklisted?: string;
  readonly hypervisorParameters?: readonly string[];
}

/** Parses the values of `-H`. A value such as `-kvm` removes all parameters of that hypervisor. */
function osHvParams(texts: readonly string[]): object {
  const dropped = texts.filter((text) => text.startsWith('-'));
  return {
    ...hvParams(texts.filter((text) => !dropped.includes(text))),
    ...Object.fromEntries(dropped.map((text) => [text.slice(1), null])),
  };
}

function modifyOp(name: string, options: ModifyOptions): OpInput {
  const { hidden, blacklisted, hypervisorParameters } = options;
  const { osparams, osparams_private } = osParametersOf(options);
  const listed = (text: string, option: string) => [[parseYesNo(text, option) ? 'add' : 'remove', name]];
  const changes = {
    ...(hidden === undefined ? {} : { hidden_os: listed(hidden, '--hidden') }),
    ...(blacklisted === undefined ? {} : { blacklisted_os: listed(blacklisted, '--blacklisted') }),
    ...(hypervisorParameters === undefined ? {} : { os_hvp: { [name]: osHvParams(hypervisorParameters) } }),
    ...(osparams && { osparams: { [name]: osparams } }),
    ...(osparams_private && { osparams_private_cluster: { [name]: osparams_private } }),
  };
  if (Object.keys(changes).length === 0 && !options.params)
    throw usageError(
      `nothing to change on ${name}: no option was given`,
      '--hidden yes, -O key=value or --help',
    );
  return { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes, ...(options.force && { force: true }) };
}

export const register: Register = (program, wrap) => {
  const os = program.command('os').description('list and configure OS definitions');
  addExamples(os.command('list'), 'skein os list')
    .description('list the OS definitions that are valid on all nodes, for `instance add -o`')
    .option('--no-headers', 'do not print the header')
    .action(wrap((session, options: { readonly headers: boolean }) => list(session, options.headers)));
  addListFields(os, wrap, 'os');
  addExamples(os.command('info'), 'skein os info debootstrap')
    .alias('show')
    .description('show the details of OS definitions, including invalid ones')
    .argument('[os...]')
    .action(wrap((session, names: string[]) => printInfo(session, 'os', names, true, false)));
  addOsParameterOptions(
    addSubmitOptions(addExamples(os.command('modify'), 'skein os modify --hidden yes debootstrap')),
    false,
  )
    .description('hide or blacklist an OS, or set default parameters for its instances')
    .argument('<os>')
    .option('--hidden <yes|no>', 'hide the OS from `os list`')
    .option('--blacklisted <yes|no>', 'refuse new installations of the OS')
    .option(
      '-H, --hypervisor-parameters <hv:params>',
      'kvm:key=value,… (see `skein instance list-parameters`), or -kvm to clear them; can be repeated',
      collect,
    )
    .option('-f, --force', 'only warn if a node does not support the values of -H')
    .action(
      wrap((session, name: string, options: ModifyOptions) =>
        submitJobs(session, [[modifyOp(name, options)]], options),
      ),
    );
};
