/**
 * Creates the certificates of the remote API with openssl: the cluster's CA, and each node's server
 * certificate, which the CA signs.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { requireProgram } from '../../../drivers/process/program-path.ts';
import { runCommand } from '../../../drivers/process/run-command.ts';

/** A certificate and its private key, as PEM. */
export interface PemPair {
  readonly cert: string;
  readonly key: string;
}

const timeout_ms = 30_000;

/** Returns when the certificate expires, in Unix seconds. */
export function endOf(cert: string): number {
  return Date.parse(new X509Certificate(cert).validTo) / 1000;
}

/** Returns when the certificate becomes valid, in Unix seconds. */
export function startOf(cert: string): number {
  return Date.parse(new X509Certificate(cert).validFrom) / 1000;
}

/**
 * Returns why a server cannot use an operator's PEM file (certificate, chain and key), or an empty string if
 * it can. The message reveals nothing about the key.
 */
export function pemProblem(pem: string, wall_s: number): string {
  if (!pem.includes('CERTIFICATE-----')) return 'the file contains no certificate';
  if (!pem.includes('PRIVATE KEY-----')) return 'the file contains no private key';
  try {
    const first = new X509Certificate(pem);
    // `createSecureContext` would accept a key of another type, and every handshake would then fail.
    if (!first.checkPrivateKey(createPrivateKey(pem)))
      return 'the private key does not match the first certificate';
    createSecureContext({ cert: pem, key: pem });
    const is_valid = Date.parse(first.validFrom) / 1000 <= wall_s && wall_s < endOf(pem);
    return is_valid ? '' : `the certificate is only valid from ${first.validFrom} to ${first.validTo}`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Replaces special characters, so that a name cannot inject anything into openssl's configuration file. */
const plain = (text: string) => text.replace(/[^\w.:-]/g, '_');
/** The maximum length of a common name. Truncation is harmless, because clients only display that name. */
const max_common_name = 64;

function config(name: string, extensions: readonly string[]): string {
  const lines = ['[req]', 'distinguished_name=dn', 'x509_extensions=ext', 'prompt=no'];
  return [...lines, '[dn]', `CN=${plain(name).slice(0, max_common_name)}`, '[ext]', ...extensions, ''].join(
    '\n',
  );
}

async function make(
  dir: string,
  text: string,
  days: number,
  authority: PemPair | null,
  key?: string,
): Promise<PemPair> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const scratch = await mkdtemp(join(dir, 'new-'));
  const file = (name: string) => join(scratch, name);
  try {
    await writeFile(file('config'), text);
    const signer = authority === null ? [] : ['-CA', file('ca.cert'), '-CAkey', file('ca.key')];
    if (authority !== null) {
      await writeFile(file('ca.cert'), authority.cert);
      await writeFile(file('ca.key'), authority.key, { mode: 0o600 });
    }
    if (key !== undefined) await writeFile(file('key'), key, { mode: 0o600 });
    const fresh = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout'];
    const kind = [...(key === undefined ? fresh : ['-new', '-key']), file('key')];
    const out = ['-out', file('cert'), '-days', String(days)];
    const openssl = await requireProgram('openssl');
    await runCommand([openssl, 'req', '-x509', '-config', file('config'), ...kind, ...out, ...signer], {
      timeout_ms,
    });
    return { cert: await readFile(file('cert'), 'utf8'), key: await readFile(file('key'), 'utf8') };
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/**
 * Creates the CA, which clients may pin. It is valid for ten years, and can only sign the nodes'
 * certificates.
 */
export function makeAuthority(dir: string, cluster_name: string): Promise<PemPair> {
  return authorityCalled(dir, `Remote API of ${cluster_name}`);
}

/**
 * Renews the CA for ten years with the same key and name, so that clients which trust either the old or the
 * new CA accept what it signs.
 */
export function renewAuthority(dir: string, { cert, key }: PemPair): Promise<PemPair> {
  return authorityCalled(dir, new X509Certificate(cert).subject.replace(/^CN=/, ''), key);
}

function authorityCalled(dir: string, name: string, key?: string): Promise<PemPair> {
  const use = ['basicConstraints=critical,CA:TRUE,pathlen:0', 'keyUsage=critical,keyCertSign,cRLSign'];
  const text = config(name, [...use, 'subjectKeyIdentifier=hash']);
  return make(dir, text, 3650, null, key);
}

/**
 * @param names The host names and addresses under which clients may reach this node. The first is the node's
 * own name.
 */
export async function makeNodeCertificate(
  dir: string,
  authority: PemPair,
  names: readonly string[],
): Promise<PemPair> {
  const known = [...new Set(names.map(plain))].filter((name) => name !== '');
  const use = ['basicConstraints=critical,CA:FALSE', 'keyUsage=critical,digitalSignature'];
  const more = ['extendedKeyUsage=serverAuth', 'subjectKeyIdentifier=hash', 'authorityKeyIdentifier=keyid'];
  const called = known.map((name) => `${isIP(name) === 0 ? 'DNS' : 'IP'}:${name}`).join(',');
  const text = config(known[0] ?? 'node', [...use, ...more, `subjectAltName=${called}`]);
  const made = await make(dir, text, 397, authority);
  return { ...made, cert: `${made.cert}${authority.cert}` };
}
