/**
 * `skein realm`: manages realms, which are the OpenID Connect providers and LDAP directories through which
 * users log in (docs/guide/single-sign-on.md).
 */

import { type Command, Option } from 'commander';
import { type PresetName, preset_names } from '../../../src/node/base/api/api-data.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { cleanPem } from '../../../src/text/decode.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { passwordLine } from '../../../src/text/password-line.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { addInfo } from '../../output/info-command.ts';
import { formatTable } from '../../output/table.ts';
import { noteAnonymousReading } from '../../runtime/anonymous-notice.ts';
import { askSecret } from '../../runtime/ask-secret.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { testRealm } from './realm-report.ts';

type Options = Readonly<Record<string, string | undefined>>;

const setting_options = [
  ['--issuer <url>', 'OpenID Connect: the https URL of the provider'],
  ['--client-id <id>', 'OpenID Connect: the ID of the cluster at the provider'],
  ['--scopes <words>', 'OpenID Connect: the scopes to request (default: openid profile offline_access)'],
  ['--prompt <word>', 'OpenID Connect: what the provider must ask the user for, such as consent or login'],
  ['--name-claim <claim>', 'OpenID Connect: the claim with the user name (default: preferred_username)'],
  ['--groups-claim <claim>', 'OpenID Connect: the claim with the groups (default: groups)'],
  [
    '--client-auth <method>',
    'OpenID Connect: send the secret by basic or post (default: basic, if it is offered)',
  ],
  [
    '--auth-params <query>',
    'OpenID Connect: further parameters of the login page, such as access_type=offline',
  ],
  ['--url <url>', 'LDAP: ldaps://HOST[:PORT], or ldap://HOST[:PORT] for StartTLS'],
  ['--base-dn <dn>', 'LDAP: where to search for users and groups'],
  ['--bind-dn <dn>', 'LDAP: the account that searches (default: anonymous)'],
  ['--user-filter <filter>', 'LDAP: finds the user {name} (default: by uid)'],
  [
    '--group-filter <filter>',
    'LDAP: finds the groups of the user {dn} or {name} (default: by member and uniqueMember)',
  ],
  ['--group-base-dn <dn>', 'LDAP: where to search for groups (default: the base DN)'],
  ['--name-attribute <name>', 'LDAP: fills {name} in the group filter (default: uid or sAMAccountName)'],
  ['--groups-attribute <name>', 'LDAP: an attribute of the user that lists further groups, such as memberOf'],
] as const;
const group_help = 'a value of the groups claim, or the DN of an LDAP group';

function addOptions(command: Command): Command {
  command.addOption(
    new Option('--preset <product>', 'use the settings that this product needs').choices(preset_names),
  );
  for (const [flags, help] of setting_options) command.option(flags, help);
  return command
    .option(
      '--secret-file <file>',
      'read the client secret or the bind password from this file, or - for standard input',
    )
    .option('--ca-file <file>', 'trust only these CAs for the provider (default: the CAs of the host)')
    .option(
      '--valid-for <seconds>',
      'how long rights last without a new confirmation by the provider (default: 900)',
    );
}

function readFile(path: string, parse: (text: string) => string | null): string {
  try {
    return parse(readTextFileSync(path, input_limits.small_file)) ?? '';
  } catch (error) {
    throw usageError(`cannot read ${path}: ${(error as Error).message}`, 'check the file and its name');
  }
}

async function changesOf(
  { terminal }: Session,
  name: string,
  options: Options,
): Promise<ApiMethods['realm.add']['params']> {
  const { preset, secretFile, caFile, validFor } = options;
  if (validFor !== undefined && !/^\d+$/.test(validFor))
    throw usageError('--valid-for: expected a number of seconds', '--valid-for 900');
  const settings: Record<string, string> = {};
  for (const option of setting_options.map(([flags]) => new Option(flags))) {
    const value = options[option.attributeName()];
    if (value !== undefined) settings[option.name().replaceAll('-', '_')] = value;
  }
  return {
    name,
    settings,
    ...(preset && { preset: preset as PresetName }),
    ...(validFor && { valid_s: Number(validFor) }),
    ...(caFile !== undefined && { ca: readFile(caFile, (text) => text && cleanPem(text)) }),
    ...(secretFile !== undefined && {
      secret: secretFile === '-' ? await askSecret(terminal) : readFile(secretFile, passwordLine),
    }),
  };
}

function done(session: Session, text: string): void {
  if (!session.globals.json) session.print(text);
}

async function add(session: Session, name: string, options: Options): Promise<void> {
  await session.call('realm.add', await changesOf(session, name, options));
  done(session, `Added realm ${name}. To let a group log in, run: skein realm grant ${name} GROUP RIGHTS`);
  await noteAnonymousReading(session);
}

async function modify(session: Session, name: string, options: Options): Promise<void> {
  if (Object.keys(options).length === 0) throw usageError('no change was given', 'skein realm modify --help');
  await session.call('realm.set', await changesOf(session, name, options));
  done(session, `Changed realm ${name}`);
}

async function remove(session: Session, name: string): Promise<void> {
  await session.call('realm.remove', { name });
  done(session, `Removed realm ${name} with the sessions and tokens of its users`);
}

async function grant(session: Session, name: string, group: string, rights: string[]): Promise<void> {
  await session.call('realm.grant', { name, group, rights });
  done(session, `Granted ${rights.join(' ')} to ${group}`);
}

async function revoke(session: Session, name: string, group: string, rights: string[]): Promise<void> {
  await session.call('realm.revoke', { name, group, rights });
  done(session, `Revoked ${rights.join(' ') || 'all rights'} from ${group}`);
}

async function list(session: Session): Promise<void> {
  const { realms } = await session.call('realm.list', {});
  if (session.globals.json) return session.printJson(realms);
  const columns = ['Realm', 'Provider', 'Group', 'Rights'].map((title) => ({
    title,
    align: 'left' as const,
  }));
  const rows = realms.flatMap(({ name, settings, grants }) => {
    const realm = [name, settings.type === 'oidc' ? settings.issuer : settings.url];
    if (grants.length === 0) return [[...realm, '-', '-']];
    return grants.map(({ group, rights }) => [...realm, group, rights.join(' ')]);
  });
  session.printLines(formatTable(columns, rows, { headers: true, separator: null }));
}

export const register: Register = (program, wrap) => {
  const realm = program.command('realm').description('manage single sign-on with OpenID Connect and LDAP');
  addExamples(
    addOptions(realm.command('add').alias('create')),
    'skein realm add corp --issuer https://id.example.org --client-id skein',
    'skein realm add staff --url ldaps://ldap.example.org --base-dn dc=example,dc=org',
  )
    .description('add an OpenID provider or an LDAP directory')
    .argument('<name>')
    .action(wrap(add));
  addExamples(realm.command('list'), 'skein realm list')
    .description('list realms with the rights of their groups')
    .action(wrap(list));
  addInfo(realm, wrap, {
    noun: 'realm',
    example: 'corp',
    from: async (session) => (await session.call('realm.list', {})).realms,
  });
  addExamples(addOptions(realm.command('modify')), 'skein realm modify corp --valid-for 300')
    .description('change the settings of a realm')
    .argument('<name>')
    .action(wrap(modify));
  addExamples(
    realm.command('grant'),
    'skein realm grant corp vm-admins admin',
    'skein realm grant staff cn=ops,dc=example,dc=org operator',
  )
    .description('give rights to the members of a group')
    .argument('<realm>')
    .argument('<group>', group_help)
    .argument('<rights...>', 'a preset (admin, operator or read-only), or rights as for `skein token add`')
    .action(wrap(grant));
  addExamples(
    realm.command('test'),
    'skein realm test staff --user alice',
    'skein realm test corp --login https://skein.example.org:5080',
  )
    .description('show the steps of a login, and the resulting groups and rights')
    .argument('<name>')
    .option('--user <name>', 'LDAP: look up this user')
    .option('--ask-password', "LDAP: also check the user's password")
    .option('--login <url>', 'OpenID Connect: log in with a browser; give the address of the web interface')
    .action(wrap(testRealm));
  addExamples(realm.command('revoke'), 'skein realm revoke corp vm-admins')
    .description('take rights from a group, and remove the tokens that depend on them')
    .argument('<realm>')
    .argument('<group>', group_help)
    .argument('[rights...]', 'presets or rights that were granted (default: all)')
    .action(wrap(revoke));
  addExamples(realm.command('remove').alias('delete'), 'skein realm remove corp')
    .description('remove a realm with the sessions and tokens of its users')
    .argument('<name>')
    .action(wrap(remove));
};
