/**
 * The schemas for ACME, the protocol by which the cluster orders its TLS certificate from a CA such as Let's
 * Encrypt: the settings, the certificate, and the progress of orders.
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';

/** The key of the only row of the table. */
export const acme_key = 'acme';

const sealed = z.string().max(limits.sealed_chars);
const domain = z
  .string()
  .max(253)
  .regex(
    /^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/,
    'expected a DNS name such as skein.example.com, not an address or a wildcard',
  );
const domains = z.array(domain).min(1).max(20).readonly();

export const settings = z.strictObject({
  directory: is.text.regex(/^https:\/\/[^\s/@]+(\/\S*)?$/, 'expected an https URL without a user name'),
  domains,
  email: is.text.regex(/^[^\s@,]+@[^\s@,]+$/, 'expected one mail address').nullable(),
  /** CA certificates that are used instead of the host's CAs for the connection to the ACME directory. */
  ca: z
    .string()
    .max(32_768)
    .includes('-----BEGIN CERTIFICATE-----', 'expected a CA certificate in PEM format')
    .refine((pem) => !pem.includes('PRIVATE KEY-----'), 'expected certificates only, without a private key')
    .nullable(),
  challenge: z.discriminatedUnion('type', [
    z.strictObject({ type: z.literal('http-01'), port: z.int().min(1).max(65_535) }),
    z.strictObject({
      type: z.literal('dns-01'),
      script: is.text.startsWith('/', 'expected an absolute path'),
    }),
  ]),
});

export const account = z.strictObject({
  private_key: sealed,
  /** The hash of the public key (RFC 7638), which is all that a node needs to answer an HTTP challenge. */
  thumbprint: is.name,
  binding: z.strictObject({ key_id: is.name, secret: sealed }).nullable(),
});

export const certificate = z.strictObject({
  /** The certificate, its chain and its private key, in encrypted form. */
  pem: sealed,
  domains,
  serial: is.name,
  starts: is.time,
  ends: is.time,
});

export type AcmeSettings = z.infer<typeof settings>;
export type AcmeAccount = z.infer<typeof account>;
export type AcmeCertificate = z.infer<typeof certificate>;

export interface Acme {
  /**
   * An ID that changes whenever the settings change or an order advances. A command that expects another
   * revision is refused.
   */
  readonly revision: string;
  readonly settings: AcmeSettings;
  readonly account: AcmeAccount;
  readonly certificate: AcmeCertificate | null;
  readonly ordering: boolean;
  /** When the next order is due; 0 if an operator has asked for one. */
  readonly next_order: number;
  /** The number of consecutive failed orders, the time of the first, and the error of the last. */
  readonly failure: { readonly count: number; readonly since: number; readonly error: string } | null;
}
