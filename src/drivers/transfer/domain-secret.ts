/**
 * Signs and verifies the messages with which two clusters authenticate each other when an instance moves
 * between them. Both clusters have the same secret, Ganeti's *cluster domain secret*. Signatures have
 * Ganeti's format: HMAC-SHA-1 over a salt and the text, in hexadecimal. The messages pass through the client
 * that moves the instance. Anybody may read them, but only a holder of the secret can create them.
 */
import { createHmac, randomBytes, timingSafeEqual, X509Certificate } from 'node:crypto';

/** A digest and its salt. */
type Signature = readonly [digest: string, salt: string];

/** The address that receives a disk, and the magic string with which its data must begin. */
export interface TransferTarget {
  readonly host: string;
  readonly port: number;
  readonly magic: string;
}

const protocol = 0;
const greeting = "Hi, I'm Ganeti";
const header = 'X-Ganeti-Signature';
const signed_certificate = new RegExp(
  `^${header}: *([0-9a-f]{1,64})/([0-9a-f]{40})\\s+(-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----)\\s*$`,
  'i',
);
const magic_rule = /^[-_.a-zA-Z0-9]{5,100}$/;
const other_secret = 'both clusters must have the same domain secret';

const digestOf = (secret: string, text: string, salt: string): string =>
  createHmac('sha1', secret)
    .update(salt + text)
    .digest('hex');

function sign(secret: string, text: string): Signature {
  const salt = randomBytes(8).toString('hex');
  return [digestOf(secret, text, salt), salt];
}

function isSigned(secret: string, text: string, digest: unknown, salt: unknown): boolean {
  if (typeof digest !== 'string' || typeof salt !== 'string') return false;
  const given = Buffer.from(digest.toLowerCase());
  const expected = Buffer.from(digestOf(secret, text, salt));
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Creates the handshake with which an exporting cluster authenticates itself to the importing cluster. */
export const makeHandshake = (secret: string): readonly [version: number, digest: string, salt: string] => [
  protocol,
  ...sign(secret, `${protocol}:${greeting}`),
];

/**
 * Verifies a handshake from {@link makeHandshake}.
 * @throws Error if its signature or its protocol version is wrong
 */
export function checkHandshake(secret: string, [version, digest, salt]: readonly unknown[]): void {
  if (!isSigned(secret, `${version}:${greeting}`, digest, salt))
    throw new Error(`the handshake is signed with a different secret: ${other_secret}`);
  if (version !== protocol)
    throw new Error(`the other cluster uses protocol version ${version}: expected ${protocol}`);
}

export const signName = (
  secret: string,
  name: string,
): readonly [name: string, digest: string, salt: string] => [name, ...sign(secret, name)];

/**
 * Verifies a name that {@link signName} has signed, and returns it.
 * @throws Error if the signature is wrong
 */
export function readName(secret: string, [name, digest, salt]: readonly unknown[]): string {
  if (typeof name === 'string' && isSigned(secret, name, digest, salt)) return name;
  throw new Error(
    `the key name is not signed with this cluster's domain secret; pass it unchanged from the prepared export`,
  );
}

/** @param cert The certificate in PEM format. */
export function signCertificate(secret: string, cert: string): string {
  const pem = new X509Certificate(cert).toString();
  const [digest, salt] = sign(secret, pem);
  return `${header}: ${salt}/${digest}\n\n${pem}`;
}

/**
 * Verifies a signed certificate, and returns it in PEM format without the signature.
 * @throws Error if it is malformed or the signature is wrong
 */
export function readCertificate(secret: string, text: string): string {
  const [, salt = '', digest, cert] = signed_certificate.exec(text) ?? [];
  if (cert === undefined)
    throw new Error('the certificate is invalid or not signed; pass it unchanged from the other cluster');
  const pem = new X509Certificate(cert).toString();
  if (!isSigned(secret, pem, digest, salt))
    throw new Error(`the certificate is signed with a different secret: ${other_secret}`);
  return pem;
}

const targetText = (index: number, host: unknown, port: unknown, magic: unknown): string =>
  `${index}:${host}:${port}:${magic}`;

/**
 * Signs a disk's target, in Ganeti's format: host, port, magic, digest, salt.
 * @param index The index of the disk.
 */
export const signTarget = (
  secret: string,
  index: number,
  { host, port, magic }: TransferTarget,
): readonly [string, number, string, string, string] => [
  ...([host, port, magic] as const),
  ...sign(secret, targetText(index, host, port, magic)),
];

/**
 * Verifies a target that {@link signTarget} has signed, and returns it.
 * @throws Error if the signature or one of its fields is invalid
 */
export function readTarget(
  secret: string,
  index: number,
  [host, port, magic, digest, salt]: readonly unknown[],
): TransferTarget {
  if (!isSigned(secret, targetText(index, host, port, magic), digest, salt))
    throw new Error(`the target of disk ${index} is signed with a different secret: ${other_secret}`);
  const number = Number(port);
  if (typeof host !== 'string' || !(Number.isInteger(number) && number > 0 && number < 65_536))
    throw new Error(`invalid target ${host}:${port} for disk ${index}: expected an address and a port`);
  if (typeof magic !== 'string' || !magic_rule.test(magic))
    throw new Error(
      `invalid magic string ${JSON.stringify(magic)} for disk ${index}: expected 5 to 100 letters`,
    );
  return { host, port: number, magic };
}
