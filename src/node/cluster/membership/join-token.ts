/**
 * Creates and parses one-time join tokens. A token holds the addresses and peer IDs of some cluster nodes,
 * and a 256-bit secret. Users copy it as text, and a checksum distinguishes a damaged copy from a wrong
 * token. Only the hash of the secret is stored in the Raft log. The functions are pure: the caller provides
 * the time and the random bytes.
 */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import type { Node } from '../../../config/model.ts';

export const join_token_prefix = 'skein-join-1:';
const max_token_chars = 16 * 1024;
const checksum_bytes = 4;
const max_peers = 5;
export const join_secret_bytes = 32;

const schema = z.strictObject({
  peers: z
    .array(
      z.strictObject({
        peer_id: z.string().min(1).max(128),
        addresses: z.array(z.string().min(1).max(256)).min(1).max(16),
      }),
    )
    .min(1)
    .max(16),
  id: z.string().min(1).max(64),
  secret: z.string().regex(/^[A-Za-z0-9_-]{43}$/),
  cluster_name: z.string().min(1).max(255),
  expires: z.number().int().positive(),
});

/** `secret` is base64url of 32 bytes. `expires` is Unix time in milliseconds. */
export type JoinToken = Readonly<z.infer<typeof schema>>;

export class JoinTokenError extends Error {
  readonly code: 'wrong-prefix' | 'truncated' | 'checksum' | 'malformed' | 'expired';
  constructor(code: JoinTokenError['code'], message: string) {
    super(message);
    this.name = 'JoinTokenError';
    this.code = code;
  }
}

export interface NewJoinToken {
  readonly id: string;
  readonly cluster_name: string;
  readonly peers: readonly { readonly peer_id: string; readonly addresses: readonly string[] }[];
  /** The expiry as a Unix time in milliseconds. */
  readonly expires: number;
  /** 32 bytes from a cryptographic source. */
  readonly secret: Uint8Array;
}

/**
 * Chooses the nodes that a token lists, healthy nodes first. Other nodes are included too, because right
 * after an outage none may be healthy.
 */
export function peersToJoin(
  nodes: readonly Pick<Node, 'peer_id' | 'addresses' | 'health' | 'offline'>[],
): NewJoinToken['peers'] {
  return nodes
    .filter(({ offline }) => !offline)
    .toSorted((a, b) => Number(b.health === 'member') - Number(a.health === 'member'))
    .slice(0, max_peers)
    .map(({ peer_id, addresses }) => ({ peer_id, addresses }));
}

/**
 * Returns the token's text for the new host, and the hash of its secret for the Raft log. Throws a
 * {@link JoinTokenError} with the code `malformed` that names the invalid field.
 */
export function createJoinToken(input: NewJoinToken): { text: string; secret_hash: string } {
  if (input.secret.byteLength !== join_secret_bytes) {
    throw new JoinTokenError(
      'malformed',
      `secret has ${input.secret.byteLength} bytes, expected ${join_secret_bytes}`,
    );
  }
  const secret = Buffer.from(input.secret).toString('base64url');
  const token = check({
    peers: input.peers,
    id: input.id,
    secret,
    cluster_name: input.cluster_name,
    expires: input.expires,
  });
  const payload = Buffer.from(JSON.stringify(token));
  const text = join_token_prefix + Buffer.concat([payload, checksum(payload)]).toString('base64url');
  if (text.length > max_token_chars) {
    throw new JoinTokenError(
      'malformed',
      `the token has ${text.length} characters, the limit is ${max_token_chars}: include fewer peers`,
    );
  }
  return { text, secret_hash: hashJoinSecret(secret) };
}

/**
 * Parses a token, and ignores white space such as the line breaks that terminals insert. Throws
 * {@link JoinTokenError}.
 */
export function parseJoinToken(text: string, now_unix_ms: number): JoinToken {
  const compact = text.replace(/\s+/g, '');
  if (!compact.startsWith(join_token_prefix)) {
    const begin = JSON.stringify(compact.slice(0, join_token_prefix.length));
    throw new JoinTokenError(
      'wrong-prefix',
      `invalid join token: it must begin with "${join_token_prefix}", but begins with ${begin}`,
    );
  }
  const body = compact.slice(join_token_prefix.length);
  if (body.length > max_token_chars)
    throw new JoinTokenError(
      'malformed',
      `the token has ${body.length} characters, the limit is ${max_token_chars}`,
    );
  const stray = /[^A-Za-z0-9_-]/.exec(body);
  if (stray !== null)
    throw new JoinTokenError(
      'malformed',
      `the token contains the invalid character ${JSON.stringify(stray[0])}`,
    );
  const bytes = Buffer.from(body, 'base64url');
  const payload = bytes.subarray(0, Math.max(0, bytes.byteLength - checksum_bytes));
  if (bytes.byteLength <= checksum_bytes || !checksum(payload).equals(bytes.subarray(payload.byteLength))) {
    // The payload is one JSON object. If its closing brace is missing, the token was truncated. Otherwise
    // some character has changed.
    const whole = payload.at(-1) === 0x7d && count(payload, 0x7b) === count(payload, 0x7d);
    if (!whole)
      throw new JoinTokenError(
        'truncated',
        `the token is truncated or damaged (${compact.length} characters). Copy all of it`,
      );
    throw new JoinTokenError('checksum', 'the token is damaged: its checksum does not match. Copy it again');
  }
  let value: unknown;
  try {
    value = JSON.parse(payload.toString('utf8'));
  } catch (error) {
    throw new JoinTokenError('malformed', `the token's content is not JSON: ${String(error)}`);
  }
  const token = check(value);
  if (token.expires <= now_unix_ms) {
    const at = new Date(token.expires).toISOString();
    throw new JoinTokenError('expired', `the token expired at ${at}. Create a new one with "skein node add"`);
  }
  return token;
}

/** Returns the SHA-256 hash of the secret's text in hexadecimal, which is the form stored in the Raft log. */
export function hashJoinSecret(secret: string): string {
  return createHash('sha256').update(secret).digest('hex');
}

function check(value: unknown): JoinToken {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  const where = issue === undefined ? '' : `${issue.path.join('.') || 'content'}: ${issue.message}`;
  throw new JoinTokenError('malformed', `the token is malformed (${where})`);
}

function count(bytes: Uint8Array, byte: number): number {
  return bytes.reduce((sum, one) => sum + (one === byte ? 1 : 0), 0);
}

function checksum(payload: Uint8Array): Buffer {
  return createHash('sha256').update(payload).digest().subarray(0, checksum_bytes);
}
