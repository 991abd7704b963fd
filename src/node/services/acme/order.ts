/**
 * Places one ACME certificate order on the leader. The order is recorded in the Raft log before the CA is
 * contacted, so a deposed leader cannot begin one.
 */
import { type Acme, type AcmeCertificate, acme_key } from '../../../config/acme/acme-schemas.ts';
import type { Command } from '../../../config/commands.ts';
import { most_secret_bytes } from '../../../config/limits.ts';
import { runOrder } from '../../../drivers/acme/run-order.ts';
import { propose, read_timeout_ms } from '../../base/api/member-calls.ts';
import type { Member } from '../../base/member-types.ts';
import { pemProblem } from '../../base/secrets/make-certificate.ts';
import { openChallengePorts } from './http-challenge.ts';
import { renewalTime, retryTime } from './schedule.ts';

/**
 * The clock of the certificate authority (CA) may be ahead by this much, so a new certificate may seem not to
 * be valid yet.
 */
const clock_skew_s = 300;
const max_error_chars = 1_000;

async function commit(member: Member, command: Command): Promise<void> {
  const { index } = await propose(member, command);
  await member.replica.waitApplied(index, read_timeout_ms);
}

function stepAfter({ env }: Member, acme: Acme): { time: number; replaces: string; revision: string } {
  return { time: env.wall_s(), replaces: acme.revision, revision: env.uuid() };
}

async function obtain(
  member: Member,
  { settings, account }: Acme,
  signal: AbortSignal,
): Promise<AcmeCertificate> {
  const { env, unseal } = member;
  if (settings.challenge.type === 'http-01') await openChallengePorts(member, settings);
  const binding = account.binding && { kid: account.binding.key_id, hmacKey: unseal(account.binding.secret) };
  const issued = await runOrder(
    { ...settings, binding, account_key: unseal(account.private_key) },
    signal,
    (warning) => env.log('warn', 'the ACME order succeeded with a warning', { warning }),
  );
  const now_s = env.wall_s();
  const problem = pemProblem(issued.pem, Math.min(Math.max(now_s, issued.starts), now_s + clock_skew_s));
  if (problem !== '') throw new Error(`the certificate from the CA cannot be used: ${problem}`);
  if (issued.pem.length > most_secret_bytes)
    throw new Error(`the certificate from the CA exceeds ${most_secret_bytes} bytes with its chain and key`);
  return { ...issued, pem: await member.seal(issued.pem) };
}

export async function recordFailure(member: Member, acme: Acme, message: string): Promise<void> {
  const error = message.replace(/\s+/g, ' ').slice(0, max_error_chars).toWellFormed();
  const step = stepAfter(member, acme);
  await commit(member, { type: 'acme-order-failed', ...step, error, next_order: retryTime(acme, step.time) });
  member.env.log('warn', 'the ACME order failed', { error });
}

/**
 * Places an order and records its outcome. It ends early if the settings change or a new leader ends the
 * order. Rejects if the outcome cannot be recorded.
 */
export async function placeOrder(member: Member, due: Acme, stopped: AbortSignal): Promise<void> {
  const begin = stepAfter(member, due);
  await commit(member, { type: 'acme-order-begin', ...begin });
  const acme = member.state.get('acme', acme_key);
  if (acme?.revision !== begin.revision) return;
  const outdated = new AbortController();
  const unwatch = member.onApplied(() => {
    if (member.state.get('acme', acme_key)?.revision !== acme.revision) outdated.abort();
  });
  const signal = AbortSignal.any([stopped, outdated.signal]);
  try {
    const certificate = await obtain(member, acme, signal);
    const step = stepAfter(member, acme);
    const next_order = renewalTime(certificate, step.time);
    await commit(member, { type: 'acme-order-succeeded', ...step, certificate, next_order });
    member.env.log('info', 'obtained an ACME certificate', { serial: certificate.serial });
  } catch (error) {
    if (!signal.aborted) await recordFailure(member, acme, (error as Error).message);
  } finally {
    unwatch();
  }
}
