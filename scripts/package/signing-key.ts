/**
 * Finds the OpenPGP key that signs the APT repository, and signs with it. The private key stays with gpg,
 * which is asked only for signatures and for the public key.
 */
import { runTool } from './run-tool.ts';

interface Key {
  readonly fingerprint: string;
  /** Why the key cannot sign a repository, with a suggested next step. Null if the key is usable. */
  readonly problem: string | null;
}

const create_key = "Try: gpg --quick-generate-key 'Skein repository' ed25519 sign never";

/** OpenPGP's numbers for these algorithms. */
const rsa = '1';
const dsa = '17';
const sha1 = '2';

/** @param listing the records of one key, in the format of gpg's `--with-colons` */
function parseKey(listing: string): Key {
  const records = listing.split('\n').map((line) => line.split(':'));
  const [, validity, bits, algorithm, id, , expires_s, , , , , abilities = ''] = records[0]!;
  const fingerprint = records.find(([type]) => type === 'fpr')![9]!;
  const self_signatures = records.filter((record) => record[0] === 'sig' && record[4] === id);

  function problem(): string | null {
    if (validity === 'r') return `has been revoked\n${create_key}`;
    if (validity === 'e') {
      const day = new Date(Number(expires_s) * 1000).toISOString().slice(0, 10);
      return `expired on ${day}\nTry: gpg --quick-set-expire ${fingerprint} 2y`;
    }
    if (!abilities.includes('S'))
      return `has no valid subkey for signing\nTry: gpg --quick-add-key ${fingerprint} ed25519 sign`;
    if (algorithm === dsa || (algorithm === rsa && Number(bits) < 2048))
      return `is too weak for apt, expected Ed25519, or RSA with at least 2048 bits\n${create_key}`;
    if (self_signatures.length > 0 && self_signatures.every((record) => record[15] === sha1))
      return `is certified with SHA-1, which Debian 13 refuses\n${create_key}`;
    return null;
  }
  return { fingerprint, problem: problem() };
}

function secretKeys(name: string): readonly Key[] {
  const list = ['--batch', '--quiet', '--with-colons', '--with-sig-list', '--list-secret-keys'];
  // gpg fails if no key matches. Listing all keys first distinguishes that case from a broken gpg.
  runTool('gpg', list);
  let listing: string;
  try {
    listing = runTool('gpg', [...list, '--', name], { stdio: 'pipe' });
  } catch {
    return [];
  }
  return listing
    .split(/^(?=sec:)/m)
    .filter((part) => part.startsWith('sec:'))
    .map(parseKey);
}

/**
 * Returns the fingerprint of the one usable key that `name` matches.
 * @throws Error if there is none, if there are several, or if a trial signature fails.
 */
export function findSigningKey(name: string): string {
  const keys = name.trim() === '' ? [] : secretKeys(name);
  const usable = keys.filter(({ problem }) => problem === null);
  const key = usable[0] ?? keys.at(-1);
  if (key === undefined)
    throw new Error(`no key of \`gpg --list-secret-keys\` matches "${name}"\n${create_key}`);
  if (key.problem !== null) throw new Error(`the key ${key.fingerprint} ${key.problem}`);
  if (usable.length > 1) {
    const fingerprints = usable.map(({ fingerprint }) => fingerprint).join(', ');
    throw new Error(`"${name}" matches several keys: ${fingerprints}\nTry: --sign-key FINGERPRINT`);
  }
  // Sign once as a test, so that a missing passphrase or smartcard is reported before the build.
  sign(key.fingerprint, '--detach-sign', '/dev/null');
  return key.fingerprint;
}

export function sign(fingerprint: string, mode: '--clearsign' | '--detach-sign', file: string): string {
  const options = ['--batch', '--armor', '--digest-algo', 'SHA512', '--output', '-'];
  try {
    return runTool('gpg', [...options, '--local-user', fingerprint, mode, file]);
  } catch (cause) {
    throw new Error(
      `gpg could not sign with the key ${fingerprint}\nTry: run this in a terminal, where gpg can ask for the passphrase`,
      { cause },
    );
  }
}

export function publicKey(fingerprint: string): string {
  return runTool('gpg', [
    '--batch',
    '--armor',
    '--export-options',
    'export-minimal',
    '--export',
    fingerprint,
  ]);
}
