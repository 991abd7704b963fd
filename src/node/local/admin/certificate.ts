/**
 * Node actions that check certificates of the remote API. The remote API loads a new certificate by itself
 * (rapi/rapi.ts).
 */

import { sleep } from '../../../runtime/sleep.ts';
import { pemProblem } from '../../base/secrets/make-certificate.ts';
import type { Actions } from '../../base/steps/types.ts';

const timeout_ms = 90_000;
const poll_ms = 200;

/**
 * Waits until the remote API no longer serves a certificate that was issued by a CA that has since been
 * replaced. Rejects after the timeout, or if the administrator's certificate file is unusable.
 */
export const awaitCertificate: Actions['node.certificate'] = async (
  { env, certificate },
  _args,
  { signal },
) => {
  const until_ms = env.now_ms() + timeout_ms;
  while (env.now_ms() < until_ms) {
    signal.throwIfAborted();
    const now = await certificate();
    if (now?.state === 'unusable') throw new Error(`${now.path} cannot be used: ${now.problem}`);
    if (now?.state !== 'former') return { given: now?.state === 'given' ? now.path : '' };
    await sleep(env, poll_ms);
  }
  throw new Error(
    `the remote API still serves the old certificate after ${timeout_ms / 1000} s; see the agent log on that node`,
  );
};

/**
 * Checks a sealed (encrypted) certificate and key. This is a node action because only a host can unseal them.
 */
export const checkCertificate: Actions['node.check-certificate'] = async ({ env, unseal }, { sealed }) => ({
  problem: pemProblem(unseal(sealed), env.wall_s()),
});
