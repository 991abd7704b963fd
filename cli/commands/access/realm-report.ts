/**
 * `skein realm test`: shows the steps of a login through a realm (an LDAP directory or an OpenID Connect
 * provider), and the rights that the login would give.
 */
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { printable } from '../../../src/text/escape.ts';
import { askSecret } from '../../runtime/ask-secret.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';

type RealmReport = ApiMethods['realm.test']['result'];

interface Options {
  readonly user?: string;
  readonly askPassword?: boolean;
  readonly login?: string;
}

function linesOf({ type, steps, user, problem }: RealmReport): readonly string[] {
  const line = (name: string, detail: string): string =>
    `${`${name}:`.padEnd(14)}${printable(detail) || 'none'}`;
  const lines = steps.map(({ name, detail }) => line(name, detail));
  if (user)
    lines.push(
      line('User', user.name),
      ...(user.groups.length > 0 ? user.groups : ['']).map((group) => line('Group', group)),
      line('Rights', user.rights.join(' ')),
      ...Object.entries(user.roles).map(([project, role]) => line('Role', `${role} in project ${project}`)),
    );
  else if (problem === null)
    lines.push(
      `No login was tested. To test one, add ${type === 'ldap' ? '--user NAME' : '--login https://HOST:5080'}.`,
    );
  return lines;
}

async function logIn(
  session: Session,
  name: string,
  login: NonNullable<RealmReport['login']>,
): Promise<RealmReport> {
  session.terminal.err(`Open this page in a browser, and log in:\n${login.url}\n`);
  const url = (
    await askSecret(session.terminal, 'Paste the address at which the browser ends (it is not shown): ')
  ).trim();
  if (!URL.canParse(url) || new URL(url).searchParams.get('state') !== login.challenge.state)
    throw usageError(
      'this address does not belong to the login',
      'the same command again, and paste the whole address',
    );
  return session.call('realm.test', { name, returned: { ...login.challenge, url } });
}

export async function testRealm(
  session: Session,
  name: string,
  { user, askPassword, login }: Options,
): Promise<void> {
  if (askPassword && user === undefined)
    throw usageError('--ask-password needs --user', 'skein realm test --help');
  if (login !== undefined && !/^https?:\/\/./.test(login))
    throw usageError('--login: expected the address of the web interface', '--login https://HOST:5080');
  const password = askPassword ? await askSecret(session.terminal, 'Password: ') : undefined;
  const first = await session.call('realm.test', { name, user, password, origin: login });
  const report = first.login ? await logIn(session, name, first.login) : first;
  if (session.globals.json) session.printJson(report);
  else session.printLines(linesOf(report));
  if (report.problem !== null)
    throw new CliError(
      `the test of realm ${name} failed: ${printable(report.problem)}`,
      'skein realm list --json to see its settings and grants',
    );
}
