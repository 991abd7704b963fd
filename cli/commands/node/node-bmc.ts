/** `skein node bmc`: tells the cluster how to reach the management controller of a node. */
import { X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { input_limits } from '../../../src/text/input-limits.ts';
import { passwordLine } from '../../../src/text/password-line.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { parseWhole } from '../../options/key-values.ts';
import { tellRemoval } from '../../output/removal.ts';
import { askSecret } from '../../runtime/ask-secret.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

interface SetOptions {
  readonly user: string;
  readonly passwordFile?: string;
  readonly fingerprint?: string;
  readonly certificate?: string;
  readonly cipher?: string;
  readonly acceptIdentity?: boolean;
}

/**
 * The timeout allows for test logins to the management controller (BMC) from three nodes, and then from
 * six Raft voters.
 */
const set_timeout_ms = 360_000;

/**
 * Parses an address such as `ipmi://HOST:PORT`. The errors do not quote the text, because it may contain a
 * password.
 */
function parseBmcAddress(text: string) {
  const url = URL.parse(text);
  const protocol = (['ipmi', 'redfish'] as const).find((one) => url?.protocol === `${one}:`);
  if (!url?.hostname || protocol === undefined || url.search !== '' || url.hash !== '')
    throw usageError('invalid address of a BMC', 'ipmi://HOST[:PORT] or redfish://HOST[:PORT]');
  if (url.username !== '' || url.password !== '')
    throw usageError('the address of a BMC cannot contain a user or a password', '--user NAME');
  return {
    protocol,
    host: url.hostname.replace(/^\[|\]$/g, '').toLowerCase(),
    ...(url.port !== '' && { port: Number(url.port) }),
    ...(url.pathname.length > 1 && { system: url.pathname }),
  };
}

function fromFile<T>(session: Session, option: string, path: string, parse: (text: string) => T): T {
  try {
    return parse(
      readTextFileSync(path === '-' ? 0 : resolve(session.terminal.cwd, path), input_limits.small_file),
    );
  } catch (error) {
    throw usageError(
      `${option}: cannot read ${path}: ${(error as Error).message}`,
      'skein node bmc set --help',
    );
  }
}

const identityNote = ({ is_confirmed }: { readonly is_confirmed: boolean }): string =>
  is_confirmed
    ? 'It has the identity of that host.'
    : 'Skein cannot confirm that it belongs to that host, so drain the node once and try a power cycle.';

async function set(session: Session, node: string, address: string, options: SetOptions): Promise<void> {
  const { user, passwordFile, certificate, cipher } = options;
  const where = parseBmcAddress(address);
  const fingerprint =
    certificate === undefined
      ? options.fingerprint
      : fromFile(session, '--certificate', certificate, (pem) => new X509Certificate(pem).fingerprint256);
  const settings = {
    ...(fingerprint !== undefined && { fingerprint: fingerprint.replaceAll(':', '').toLowerCase() }),
    ...(cipher !== undefined && { cipher: parseWhole(cipher, '--cipher', 1) }),
    ...(options.acceptIdentity && { accept_identity: true }),
  };
  const password =
    passwordFile === undefined
      ? await askSecret(session.terminal, `Password of ${user} on the BMC: `)
      : fromFile(session, '--password-file', passwordFile, (text) => passwordLine(text) ?? '');
  const params = { node, ...where, ...settings, user, password };
  const answer = await session.call('node.bmc-set', params, { timeout_ms: set_timeout_ms });
  for (const warning of answer.warnings) session.terminal.err(`skein: warning: ${warning}\n`);
  if (session.globals.json) session.printJson(answer);
  else
    session.print(
      `Set the BMC of ${answer.node} to ${answer.url}. ${identityNote(answer)} It reports that the host is ${answer.powered ? 'on' : 'off'}.`,
    );
}

export function registerBmc(node: Command, wrap: Parameters<Register>[1]): void {
  const bmc = node
    .command('bmc')
    .description('let the cluster ask and switch the power of nodes by IPMI or Redfish');
  addExamples(
    bmc.command('set'),
    { note: 'Ask for the password', line: 'skein node bmc set n2 ipmi://192.0.2.102 --user skein' },
    {
      note: 'Trust the certificate of this BMC',
      line: 'skein node bmc set n2 redfish://192.0.2.102 --user skein --password-file password.txt --certificate bmc.pem',
    },
  )
    .description('log in to the BMC of a node, and store its address and its encrypted password')
    .argument('<node>')
    .argument('<address>', 'ipmi://HOST[:PORT] or redfish://HOST[:PORT][/PATH-OF-THE-SYSTEM]')
    .requiredOption('--user <name>', 'user on the BMC, who may switch the power')
    .option('--password-file <file>', 'file with the password on its first line (default: ask for it)')
    .option('--fingerprint <sha256>', 'Redfish: trust only the certificate with this fingerprint')
    .addOption(
      new Option('--certificate <file>', 'Redfish: trust only this certificate (PEM)').conflicts(
        'fingerprint',
      ),
    )
    .option('--cipher <number>', 'IPMI: the cipher suite (default: 17, or else 3)')
    .option(
      '--accept-identity',
      'accept a BMC that reports another system UUID or serial number than the host',
    )
    .action(wrap(set));
  addExamples(bmc.command('remove').alias('delete'), 'skein node bmc remove n2')
    .description('forget the BMC of a node; its out-of-band script applies again, if it has one')
    .argument('<node>')
    .action(
      wrap(async (session, name: string) => {
        await session.call('node.bmc-remove', { node: name });
        tellRemoval(session, `Removed the BMC of ${name}`);
      }),
    );
}
