/** `skein cluster acme`: a certificate for the remote API from an ACME CA (docs/guide/acme.md). */
import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { cleanPem } from '../../../src/text/decode.ts';
import { collect } from '../../options/collect.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { readText } from './cluster-secret.ts';

type Status = ApiMethods['acme.status']['result'];
type EnableParams = ApiMethods['acme.enable']['params'];

interface WaitOptions {
  readonly wait: boolean;
}

interface EnableOptions extends WaitOptions {
  readonly directory: string;
  readonly domain: readonly string[];
  readonly agreeTos?: boolean;
  readonly email?: string;
  readonly caFile?: string;
  readonly eabKeyId?: string;
  readonly eabKeyFile?: string;
  readonly httpPort?: string;
  readonly dnsScript?: string;
}

const help = 'skein cluster acme enable --help';
const status_command = 'skein cluster acme status';
/** How long to wait for a certificate order. It is a little longer than the agent's own limit. */
const wait_ms = 31 * 60_000;
const poll_ms = 500;

const timeText = (time_s: number): string => `${new Date(time_s * 1000).toISOString().slice(0, 19)}Z`;

function printStatus(session: Session, status: Status): void {
  if (session.globals.json) session.printJson(status);
  else for (const line of statusLines(status)) session.print(line);
}

function statusLines(status: Status): readonly string[] {
  if (!status.enabled) return ['ACME is not enabled.'];
  const { challenge, certificate, next_order, failure } = status;
  return [
    `Directory: ${status.directory}`,
    `Domains: ${status.domains.join(', ')}`,
    `Challenge: ${challenge.type === 'http-01' ? `HTTP-01 on port ${challenge.port}` : `DNS-01 with ${challenge.script}`}`,
    `Certificate: ${certificate ? `for ${certificate.domains.join(', ')}, valid until ${timeText(certificate.ends)}` : 'none'}`,
    `Next order: ${next_order === null ? 'in progress' : timeText(next_order)}`,
    ...(failure
      ? [`Failed orders: ${failure.count} since ${timeText(failure.since)}`, `Last error: ${failure.error}`]
      : []),
  ];
}

async function followOrder(session: Session, { wait }: WaitOptions): Promise<void> {
  if (wait && !session.globals.json) session.terminal.err('Waiting for the certificate.\n');
  for (const deadline = Date.now() + wait_ms; Date.now() < deadline;) {
    const status = await session.call('acme.status', {});
    if (!wait) return printStatus(session, status);
    if (!status.enabled) throw new CliError('ACME was disabled during the order', help);
    if (status.next_order !== null) {
      if (!status.failure) return printStatus(session, status);
      throw new CliError(
        `the order failed and will be repeated at ${timeText(status.next_order)}: ${status.failure.error}`,
        'skein cluster acme renew, after correcting the cause',
      );
    }
    await new Promise((resolve) => setTimeout(resolve, poll_ms));
  }
  throw new CliError(`the order has not ended after ${wait_ms / 60_000} minutes`, status_command);
}

function challengeOf({ httpPort, dnsScript }: EnableOptions): EnableParams['settings']['challenge'] {
  if (dnsScript !== undefined) {
    if (httpPort !== undefined) throw usageError('--http-port and --dns-script cannot be combined', help);
    return { type: 'dns-01', script: dnsScript };
  }
  const port = Number(httpPort ?? 80);
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throw usageError(`--http-port ${httpPort}: expected a number from 1 to 65535`, help);
  return { type: 'http-01', port };
}

function bindingOf({ eabKeyId, eabKeyFile }: EnableOptions): EnableParams['binding'] {
  if (eabKeyId === undefined && eabKeyFile === undefined) return null;
  if (eabKeyId === undefined || eabKeyFile === undefined)
    throw usageError('--eab-key-id and --eab-key-file must be given together', help);
  return { key_id: eabKeyId, secret: readText('--eab-key-file', eabKeyFile, help).trim() };
}

async function enable(session: Session, options: EnableOptions): Promise<void> {
  const { directory, email = null, caFile } = options;
  if (!options.agreeTos)
    throw usageError(
      'an account needs your agreement to the terms of service of the CA',
      'read them, and add --agree-tos',
    );
  if (!URL.canParse(directory)) throw usageError('--directory: expected an https URL', help);
  const domains = [...new Set(options.domain.map((name) => name.toLowerCase()))];
  const ca = caFile === undefined ? null : cleanPem(readText('--ca-file', caFile, help));
  const settings = { directory, domains, email, ca, challenge: challengeOf(options) };
  await session.call('acme.enable', { settings, binding: bindingOf(options), agree_tos: true });
  await followOrder(session, options);
}

async function renew(session: Session, options: WaitOptions): Promise<void> {
  await session.call('acme.renew', {});
  await followOrder(session, options);
}

export function registerAcme(cluster: Command, wrap: Wrap): void {
  const acme = cluster.command('acme').description('get the remote API certificate from an ACME CA');
  addExamples(
    acme.command('enable'),
    'skein cluster acme enable --directory https://ca.example.com/directory --domain skein.example.com --agree-tos',
  )
    .description('order a certificate and keep it renewed; replaces any earlier settings')
    .requiredOption('--directory <url>', 'the ACME directory of the CA')
    .requiredOption('--domain <names...>', 'DNS names for the certificate (repeatable)', collect)
    .option('--agree-tos', 'agree to the terms of service of the CA (required)')
    .option('--email <address>', 'contact address for the account')
    .option('--ca-file <file>', 'CA certificate for the connection to a private directory')
    .option('--eab-key-id <id>', 'key ID for external account binding')
    .option('--eab-key-file <file>', 'file with the HMAC key for external account binding')
    .option('--http-port <port>', 'port on which the nodes answer HTTP-01 (default: 80)')
    .option('--dns-script <path>', 'use DNS-01 with this program, which every node must have')
    .option('--no-wait', 'do not wait for the certificate')
    .action(wrap(enable));
  addExamples(acme.command('status'), status_command)
    .description('show the settings, the certificate and the last error')
    .action(wrap(async (session) => printStatus(session, await session.call('acme.status', {}))));
  addExamples(acme.command('renew'), 'skein cluster acme renew')
    .description('order a new certificate now')
    .option('--no-wait', 'do not wait for the certificate')
    .action(wrap(renew));
  addExamples(acme.command('disable'), 'skein cluster acme disable')
    .description('stop serving the ACME certificate, and delete it and the account key')
    .action(wrap((session) => session.call('acme.disable', {})));
}
