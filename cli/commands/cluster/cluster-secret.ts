/**
 * `skein cluster renew-crypto`: replaces the certificates of the remote API, or the cluster domain secret.
 * Clusters must share that secret to move instances between them (docs/guide/move-instance.md).
 */
import { randomBytes } from 'node:crypto';
import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { cleanPem, filledLines } from '../../../src/text/decode.ts';
import { input_limits } from '../../../src/text/input-limits.ts';
import { readTextFileSync } from '../../../src/text/read-file.ts';
import { confirmAsGaneti } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface SecretOptions extends SubmitOptions {
  readonly clusterDomainSecret?: string;
  readonly newClusterDomainSecret?: boolean;
  readonly newRapiCertificate?: boolean;
  readonly rapiCertificate?: string;
}

const example = '--cluster-domain-secret FILE, where FILE has the secret of the other cluster';

export function readText(option: string, path: string, hint: string): string {
  try {
    return readTextFileSync(path, input_limits.small_file);
  } catch (error) {
    throw usageError(`${option} ${path}: ${(error as Error).message}`, hint);
  }
}

/**
 * Reads the cluster domain secret from a file of one line.
 * @throws CliError if the file is invalid. The message never reveals the file's content.
 */
function readSecret(path: string): string {
  const [first, ...more] = filledLines(readText('--cluster-domain-secret', path, example));
  if (first === undefined || more.length > 0)
    throw usageError(`${path}: expected one line`, 'openssl rand -hex 20');
  const secret = first.line.trim();
  // Surrounding whitespace cannot be part of a hexadecimal secret, so it is dropped. It might be part of a
  // passphrase, so that case is refused.
  if (secret === first.line || /^[0-9a-f]+$/i.test(secret)) return secret;
  throw usageError(
    `${path}: the secret begins or ends with a blank, which may or may not be part of it`,
    'remove the blank, in the files of both clusters',
  );
}

function secretOf({
  clusterDomainSecret: path,
  newClusterDomainSecret: fresh = false,
}: SecretOptions): string {
  if (fresh === (path !== undefined))
    throw usageError(
      fresh
        ? '--new-cluster-domain-secret and --cluster-domain-secret cannot be combined'
        : 'no secret was given',
      example,
    );
  return path === undefined ? randomBytes(20).toString('hex') : readSecret(path);
}

function opsOf(options: SecretOptions): OpInput[] {
  const secret = () => ({ OP_ID: 'OP_CLUSTER_SET_PARAMS', cluster_domain_secret: secretOf(options) });
  const { newRapiCertificate: fresh = false, rapiCertificate: path } = options;
  if (!fresh && path === undefined) return [secret()];
  const given = path !== undefined && {
    rapi_pem_secret: cleanPem(readText('--rapi-certificate', path, 'cat certificate chain key > FILE')),
  };
  const both = options.newClusterDomainSecret || options.clusterDomainSecret !== undefined;
  return [
    ...(both ? [secret()] : []),
    { OP_ID: 'OP_CLUSTER_RENEW_CRYPTO', rapi_certificate: fresh, ...given },
  ];
}

export function registerSecret(cluster: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(
      cluster.command('renew-crypto'),
      'skein cluster renew-crypto --rapi-certificate /root/api.pem',
    ),
  )
    .description('replace the remote API certificates, or the secret for moving instances between clusters')
    .option('--new-rapi-certificate', 'create a new CA now; clients that pin the current one will fail')
    .option(
      '--rapi-certificate <file>',
      'use your own certificate on all nodes: a PEM file with certificate, chain and key',
    )
    .option(
      '--cluster-domain-secret <file>',
      'use the secret of another cluster (in Ganeti, the file cluster-domain-secret)',
    )
    .option(
      '--new-cluster-domain-secret',
      'generate a random secret; instances can then no longer move between clusters',
    )
    .option('-f, --force', 'do not ask for confirmation (only gnt-cluster asks)')
    .action(
      wrap(async (session, options: SecretOptions & { readonly force?: boolean }) => {
        const ops = opsOf(options);
        await confirmAsGaneti(
          session,
          'This will lock out all clients that rely on the old certificate or secret.',
          options.force,
        );
        return submitJobs(session, [ops], options);
      }),
    );
}
