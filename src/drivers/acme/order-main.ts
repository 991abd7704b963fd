/**
 * The process that orders one certificate. It reads an `Order` from standard input, and prints the chain and
 * its key. Only this bundle contains acme-client.
 */
import { json } from 'node:stream/consumers';
import acme, { type Authorization, type Client } from 'acme-client';
import type { AcmeSettings } from '../../config/acme/acme-schemas.ts';
import { sendRequest } from '../outbound/request.ts';
import { siteVariables } from '../outbound/site-settings.ts';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { retryWhileBusy } from './busy-answers.ts';

export interface Order extends AcmeSettings {
  readonly account_key: string;
  readonly binding: { readonly kid: string; readonly hmacKey: string } | null;
}

const request_timeout_ms = 30_000;
const script_timeout_ms = 10 * 60_000;
const max_answer_chars = 1 << 20;

/** Makes the library use the same proxy and CAs as all other outbound requests. */
function useOutboundRequests(ca: string | undefined): void {
  acme.axios.defaults.adapter = (config) =>
    retryWhileBusy(async () => {
      const url = new URL(config.url ?? '');
      const signal = AbortSignal.timeout(request_timeout_ms);
      try {
        if (url.protocol !== 'https:') throw new Error('ACME needs https');
        const answer = await sendRequest(url, {
          method: (config.method ?? 'get').toUpperCase(),
          headers: config.data
            ? {
                'content-type': 'application/jose+json',
                'content-length': `${Buffer.byteLength(config.data)}`,
              }
            : {},
          body: config.data,
          ca,
          signal,
        });
        let data = '';
        for await (const chunk of answer.setEncoding('utf8')) {
          data += chunk;
          if (data.length > max_answer_chars) throw new Error('the answer is too long');
        }
        const headers = answer.headers as Record<string, string>;
        return { data, headers, config, status: answer.statusCode ?? 0, statusText: '' };
      } catch (error) {
        const reason = signal.aborted
          ? `no answer within ${request_timeout_ms / 1000} s`
          : (error as Error).message;
        throw new Error(`the request to the CA at ${url.origin} failed: ${reason}`);
      }
    });
}

async function authorize(client: Client, order: Order, authorization: Authorization): Promise<void> {
  const { challenge: wanted, domains } = order;
  const name = authorization.identifier.value;
  if (!domains.includes(name)) throw new Error('the CA asked to validate a name that was not ordered');
  const challenge = authorization.challenges.find(({ type }) => type === wanted.type);
  if (!challenge) throw new Error(`the CA does not offer the challenge ${wanted.type} for ${name}`);
  const validate = async (): Promise<void> => {
    await client.completeChallenge(challenge);
    await client.waitForValidStatus(challenge).catch((error: Error) => {
      throw new Error(`the CA could not validate ${name}: ${error.message}`);
    });
  };
  if (wanted.type === 'http-01') return validate();

  const value = await client.getChallengeKeyAuthorization(challenge);
  const runScript = (action: 'add' | 'remove'): Promise<unknown> =>
    runCommand([wanted.script, action, `_acme-challenge.${name}`, value], {
      timeout_ms: script_timeout_ms,
      env: { PATH: default_path, ...siteVariables() },
    });
  try {
    await runScript('add');
    await validate();
  } finally {
    // Only warn if the DNS record cannot be removed, because that is no reason to give up the certificate.
    await runScript('remove').catch((error: Error) => process.stderr.write(`${error.message}\n`));
  }
}

/**
 * Looks the account up first. The library would otherwise send an empty update for it, which a CA may refuse.
 */
async function openAccount(client: Client, email: string | null): Promise<void> {
  const contact = email === null ? {} : { contact: [`mailto:${email}`] };
  const existing = await client.createAccount({ onlyReturnExisting: true }).catch(() => null);
  if (!existing) await client.createAccount({ termsOfServiceAgreed: true, ...contact });
  else if (email !== null) await client.updateAccount(contact);
}

async function obtain(order: Order): Promise<string> {
  useOutboundRequests(order.ca ?? undefined);
  const client = new acme.Client({
    directoryUrl: order.directory,
    accountKey: order.account_key,
    ...(order.binding && { externalAccountBinding: order.binding }),
    backoffMin: 500,
    backoffMax: 15_000,
    backoffAttempts: 20,
  });
  await openAccount(client, order.email);
  const placed = await client.createOrder({
    identifiers: order.domains.map((value) => ({ type: 'dns', value })),
  });
  // One name at a time, so that an operator's script needs no locking.
  for (const authorization of await client.getAuthorizations(placed))
    if (authorization.status !== 'valid') await authorize(client, order, authorization);
  await client.waitForValidStatus(placed);
  const key = await acme.crypto.createPrivateEcdsaKey();
  const [, request] = await acme.crypto.createCsr({ altNames: [...order.domains] }, key);
  return `${await client.getCertificate(await client.finalizeOrder(placed, request))}\n${key}`;
}

json(process.stdin)
  .then((order) => obtain(order as Order))
  .then(
    (pem) => process.stdout.write(pem),
    (error: Error) => {
      process.stderr.write(`${error.message}\n`);
      process.exitCode = 1;
    },
  );
