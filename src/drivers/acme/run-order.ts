/**
 * Orders a certificate in a separate process. That process, and the operator's script that it runs, end with
 * the agent.
 */
import { X509Certificate } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import type { AcmeCertificate } from '../../config/acme/acme-schemas.ts';
import { siteVariables } from '../outbound/site-settings.ts';
import { containedArgv } from '../process/contained-argv.ts';
import { default_path } from '../process/program-path.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import type { Order } from './order-main.ts';

/**
 * The program that orders the certificate. It is TypeScript when Skein runs from source, and a bundle in a
 * build (scripts/build.mjs).
 */
const entry = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './order-main.ts' : './acme-order.cjs', import.meta.url),
);

export const order_timeout_ms: number = 30 * 60_000;

/** Orders a certificate. The result's `pem` includes the private key and is not encrypted ("sealed") yet. */
export async function runOrder(
  order: Order,
  signal: AbortSignal,
  warn: (text: string) => void,
): Promise<AcmeCertificate> {
  const { code, stdout, stderr } = await runCommand(await containedArgv([process.execPath, entry]), {
    input: JSON.stringify(order),
    env: { PATH: default_path, ...siteVariables() },
    timeout_ms: order_timeout_ms,
    allow_failure: true,
    signal,
  }).catch((error: Error) => {
    // The original message quotes the output, which may contain the key.
    throw new Error(
      error instanceof DriverError && error.code === 'timeout'
        ? `the order did not finish within ${order_timeout_ms / 60_000} minutes`
        : 'the process for the order could not start, or was killed',
    );
  });
  if (code !== 0)
    throw new Error(outputTail(stderr) || `the process for the order failed with status ${code}`);
  if (stderr !== '') warn(outputTail(stderr));
  const leaf = new X509Certificate(stdout);
  const missing = order.domains.find((name) => !leaf.checkHost(name));
  if (missing) throw new Error(`the certificate from the CA is not valid for ${missing}`);
  return {
    pem: stdout,
    domains: order.domains,
    serial: leaf.serialNumber,
    starts: Date.parse(leaf.validFrom) / 1000,
    ends: Date.parse(leaf.validTo) / 1000,
  };
}
