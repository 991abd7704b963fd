/**
 * Logs in to a cluster whose CA the user has confirmed, with a token, a password or single sign-on. A realm
 * is one of the cluster's LDAP directories or OpenID Connect providers.
 */
import type { IncomingMessage } from 'node:http';
import { resolve } from 'node:path';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { askCode, askLine, askSecret } from '../runtime/ask-secret.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import type { Terminal } from '../runtime/terminal.ts';
import { Refusal, type RemoteConnection, readJson } from './connection.ts';
import type { StoredRemote } from './store.ts';

export interface LoginOptions {
  readonly user?: string | undefined;
  readonly realm?: string | undefined;
  readonly code?: string;
  readonly tokenFile?: string;
}

type Login = Pick<StoredRemote, 'token' | 'session' | 'user' | 'realm'>;
type Realms = readonly { readonly name: string; readonly type: 'oidc' | 'ldap' }[];

export const session_path = '/skein/v1/session';
/** The timeout is long, because the node may have to query a slow LDAP directory. */
const timeout_ms = 60_000;

const cookieOf = ({ headers }: IncomingMessage): string =>
  (headers['set-cookie'] ?? []).map((line) => line.split(';')[0]).join('; ');

async function sessionOf(response: IncomingMessage): Promise<Login['session']> {
  const { csrf_token } = (await readJson(response)) as { csrf_token: string };
  return { cookie: cookieOf(response), csrf_token };
}

export function readToken(path: string): string {
  try {
    return readTextFileSync(path, input_limits.small_file);
  } catch (error) {
    throw new Error(`cannot read the token file ${path}: ${(error as Error).message}`);
  }
}

async function byToken(terminal: Terminal, file: string): Promise<Login> {
  const text = file === '-' ? await askSecret(terminal, 'Token: ') : readToken(resolve(terminal.cwd, file));
  if (text.trim() === '') throw usageError('the token is empty', 'the line that skein token add printed');
  return { token: text.trim() };
}

async function byPassword(
  terminal: Terminal,
  remote: RemoteConnection,
  { user, realm, code }: LoginOptions,
): Promise<Login> {
  const password = await askSecret(terminal, `Password of ${user}: `);
  const send = (given: string | undefined): Promise<IncomingMessage> =>
    remote.open('POST', session_path, { body: { name: user, password, code: given, realm }, timeout_ms });
  const response = await send(code).catch(async (error: unknown) => {
    if (!(error instanceof Refusal && error.body['needs_code']) || code !== undefined) throw error;
    if (terminal.stdin_is_tty) return send(await askCode(terminal));
    throw usageError(`${user} needs a one-time code`, 'the same command with --code');
  });
  return { user, realm, session: await sessionOf(response) };
}

/**
 * Logs in through an OpenID Connect provider. Only this process has the cookie that is needed to complete the
 * login, so the browser may run on any machine.
 */
async function byProvider(terminal: Terminal, remote: RemoteConnection, realm: string): Promise<Login> {
  // Use the configured endpoint as the redirect address. The provider redirects only to registered addresses,
  // and those of other nodes may not be registered.
  const body = { realm, command_line_origin: remote.settings.endpoints[0] };
  const begun = await remote.open('POST', `${session_path}/oidc/begin`, {
    body,
    timeout_ms,
    repeatable: true,
  });
  const { url } = (await readJson(begun)) as { url: string };
  terminal.err(`Open this page in a browser, and log in:\n${url}\n`);
  const pasted = await askSecret(terminal, 'Paste the address at which the browser ends (it is not shown): ');
  const query = URL.parse(pasted.trim())?.search;
  if (!query)
    throw usageError(
      'this is not the address of a finished login',
      'the same command again, and paste the whole address',
    );
  const headers = { cookie: cookieOf(begun) };
  const finished = await remote.open('POST', `${session_path}/oidc/finish`, {
    body: { query },
    headers,
    timeout_ms,
  });
  return { realm, session: await sessionOf(finished) };
}

/**
 * Logs in as the options say, or asks the user how, and returns the credentials to store.
 * @param remote a connection without credentials
 */
export async function logIn(
  terminal: Terminal,
  remote: RemoteConnection,
  options: LoginOptions,
): Promise<Login> {
  const { realm, tokenFile } = options;
  if (tokenFile !== undefined) return byToken(terminal, tokenFile);
  const realms = await remote.json<Realms>('GET', `${session_path}/realms`);
  const choices = realms.map(({ name }) => `--realm ${name}`).join(' or ');
  const found = realms.find(({ name }) => name === realm);
  if (realm !== undefined && !found)
    throw new CliError(`the cluster has no realm "${realm}"`, choices || 'the same command without --realm');
  if (found?.type === 'oidc') return byProvider(terminal, remote, found.name);
  if (options.user !== undefined) return byPassword(terminal, remote, options);
  if (!terminal.stdin_is_tty)
    throw usageError('there is no terminal to ask how to log in', '--token-file FILE, or --user NAME');
  if (!found && choices) terminal.err(`For single sign-on, repeat this command with ${choices}.\n`);
  const user = await askLine(terminal, 'User name (or Enter for a token): ');
  return user === '' ? byToken(terminal, '-') : byPassword(terminal, remote, { ...options, user });
}
