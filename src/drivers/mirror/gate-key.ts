/**
 * The key and the self-signed certificate with which this host's disk gate, the process that replicates the
 * writes of mirrored disks, authenticates itself to the gates of other hosts. They are created once
 * (docs/internals/mirror.md).
 */
import { createHash, X509Certificate } from 'node:crypto';
import { mkdir, open, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createTurns } from '../../runtime/turns.ts';
import { syncDirectory } from '../process/durable-file.ts';
import { requireProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';

export interface GateKey {
  readonly cert: string;
  readonly key: string;
  /** SHA-256 of the public key (DER, SPKI), 64 hexadecimal digits. */
  readonly fingerprint: string;
}

const timeout_ms = 30_000;
/** Two disks may need the key for the first time at the same moment. */
const turns = createTurns();

/** Returns the key and the certificate in `dir`, and creates them if they do not exist. */
export const gateKey = (dir: string): Promise<GateKey> => turns.take(dir, () => readOrCreate(dir));

async function readOrCreate(dir: string): Promise<GateKey> {
  const cert = join(dir, 'gate.cert');
  const key = join(dir, 'gate.key');
  const known = await fingerprintOf(cert);
  if (known !== null) return { cert, key, fingerprint: known };
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const fresh = [`${cert}.new`, `${key}.new`] as const;
  for (const path of fresh) await rm(path, { force: true });
  const subject = ['-days', '36500', '-subj', '/CN=skein-gate'];
  const openssl = await requireProgram('openssl');
  await runCommand(
    [
      openssl,
      'req',
      '-x509',
      '-newkey',
      'ed25519',
      '-nodes',
      '-keyout',
      fresh[1],
      '-out',
      fresh[0],
      ...subject,
    ],
    { timeout_ms },
  );
  for (const path of fresh) await sync(path);
  // The certificate is renamed last, because its presence is taken as proof that the key exists too.
  await rename(fresh[1], key);
  await rename(fresh[0], cert);
  await syncDirectory(dir);
  const fingerprint = await fingerprintOf(cert);
  if (fingerprint === null) throw new Error(`${cert} is missing although it was just created`);
  return { cert, key, fingerprint };
}

async function sync(path: string): Promise<void> {
  const handle = await open(path, 'r+');
  try {
    await handle.chmod(0o600);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

async function fingerprintOf(path: string): Promise<string | null> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (text === null) return null;
  const der = new X509Certificate(text).publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(der).digest('hex');
}
