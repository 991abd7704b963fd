/**
 * Asks an identity provider in a separate process, so that neither its libraries nor a hung DNS lookup burden
 * the agent.
 */
import { fileURLToPath } from 'node:url';
import { siteVariables } from '../outbound/site-settings.ts';
import { default_path } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { type Answer, type Provider, provider_timeout_ms, type Question } from './types.ts';

const entry = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './main.ts' : './sign-on.cjs', import.meta.url),
);
const start_ms = 5_000;

/** Asks all questions at once, and returns one answer for each. It never rejects. */
export async function askProvider(
  provider: Provider,
  questions: readonly Question[],
): Promise<readonly Answer[]> {
  try {
    const { stdout } = await runCommand([process.execPath, '--max-old-space-size=128', entry], {
      timeout_ms: provider_timeout_ms + start_ms,
      env: { PATH: default_path, ...siteVariables() },
      input: JSON.stringify({ provider, questions }),
      max_output_bytes: 8 << 20,
    });
    return JSON.parse(stdout) as Answer[];
  } catch {
    // The original error is not passed on, because it quotes the output, which may contain refresh tokens.
    return questions.map(() => ({ type: 'failed', reason: 'the sign-on process failed or timed out' }));
  }
}
