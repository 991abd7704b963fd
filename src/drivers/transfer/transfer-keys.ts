/**
 * The TLS keys with which clusters authenticate a disk transfer. Each key is created for one transfer and is
 * valid for a day. An export's key is created before the destination is known, and is stored in its own file
 * until then. A private key never leaves its host.
 */
import { randomBytes, X509Certificate } from 'node:crypto';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

/** A certificate and its private key, both in PEM format. */
export interface TransferKey {
  readonly cert: string;
  readonly key: string;
}

const openssl_timeout_ms = 30_000;
const day_s = 86_400;
/** A key's name has its creation time in seconds since 1970, and a random part. */
const name_rule = /^x509-(\d{1,12})-[0-9a-f]{16}$/;
/** Ganeti expects this common name in the certificate of every receiver. */
const common_name = 'ganeti.example.com';
const organisation = 'Skein';
const source_unit = 'OU=Knows committed';

/**
 * Returns whether Skein created the certificate. A Skein receiver confirms when all data is on its disk,
 * whereas Ganeti does not.
 */
export const isSkeins = (cert: string): boolean =>
  new X509Certificate(cert).subject.split('\n').includes(`O=${organisation}`);

/** Whether the source with this certificate knows the answer `committed`. Release 0.3.0 does not. */
export const knowsCommitted = (cert: string): boolean =>
  new X509Certificate(cert).subject.split('\n').includes(source_unit);

/** @param more Further parts of the certificate's subject. */
export async function makeKey(more: readonly string[] = [], comment?: string): Promise<TransferKey> {
  const openssl = await requireProgram('openssl');
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const subject = ['', `O=${organisation}`, ...more, `CN=${common_name}`].join('/');
  const what = ['-config', '/dev/null', '-subj', subject, '-days', '1'];
  if (comment !== undefined) what.push('-addext', `nsComment=${comment}`);
  const { stdout } = await runCommand(
    [openssl, 'req', '-x509', ...kind, ...what, '-keyout', '-', '-out', '-'],
    { timeout_ms: openssl_timeout_ms },
  );
  return split(stdout);
}

function split(text: string): TransferKey {
  const part = (what: string): string => {
    const found = new RegExp(`-----BEGIN ${what}-----[^-]+-----END ${what}-----\n`).exec(text);
    if (found === null) throw new DriverError('failed', `openssl did not create a ${what.toLowerCase()}`);
    return found[0];
  };
  return { cert: part('CERTIFICATE'), key: part('PRIVATE KEY') };
}

export interface TransferKeys {
  /** Creates a new key, and deletes the keys that are older than a day. */
  add(comment?: string): Promise<{ readonly name: string; readonly cert: string }>;
  /** @throws DriverError `not-found` */
  get(name: string): Promise<TransferKey>;
  remove(name: string): Promise<void>;
}

/** @param dir The directory for the keys. It is created with the first key. */
export function createTransferKeys(dir: string): TransferKeys {
  async function removeOld(): Promise<void> {
    for (const name of await readdir(dir)) {
      const created_s = Number(name_rule.exec(name)?.[1] ?? 0);
      if (Date.now() / 1000 - created_s > day_s) await rm(join(dir, name), { force: true });
    }
  }
  return {
    async add(comment) {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await removeOld();
      const { cert, key } = await makeKey([source_unit], comment);
      const name = `x509-${Math.floor(Date.now() / 1000)}-${randomBytes(8).toString('hex')}`;
      await writeFile(join(dir, name), cert + key, { mode: 0o600, flag: 'wx' });
      return { name, cert };
    },
    async get(name) {
      try {
        if (name_rule.test(name)) return split(await readFile(join(dir, name), 'utf8'));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
      throw new DriverError(
        'not-found',
        `this host has no transfer key ${JSON.stringify(name)}`,
        'prepare the export again; a key is kept for one day, on the node that had the instance at that time',
      );
    },
    remove: (name) => rm(join(dir, name), { force: true }),
  };
}
