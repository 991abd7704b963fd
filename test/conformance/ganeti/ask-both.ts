/** Asks one of the two all calls, and keeps of the answers what the other's can be compared with. */
import { sleep } from '../../cluster/support.ts';
import type { Command } from './commands.ts';
import type { ApiAnswer, ApiCall, Peer } from './peer.ts';

interface JobAnswer {
  readonly status: string;
  readonly opstatus: readonly string[];
  readonly summary: readonly string[];
  readonly opresult: readonly unknown[];
}

const job_timeout_ms = 120_000;

/** Messages are ours; of an error its class and code are compared. */
function resultOf(result: unknown): unknown {
  if (!Array.isArray(result) || typeof result[0] !== 'string' || !/Error|Lost|Abort|Canceled/.test(result[0]))
    return result;
  const [kind, details] = result as [string, unknown];
  return { error: kind, code: Array.isArray(details) ? (details[1] ?? null) : null };
}

async function ended(peer: Peer, id: number): Promise<unknown> {
  const deadline = Date.now() + job_timeout_ms;
  for (;;) {
    const { body } = await peer.ask({ method: 'GET', path: `/2/jobs/${id}` });
    const { status, summary, opstatus, opresult } = body as JobAnswer;
    if (['success', 'error', 'canceled'].includes(status))
      return { status, summary, opstatus, opresult: opresult.map(resultOf) };
    if (Date.now() > deadline) throw new Error(`${peer.name}: job ${id} is ${status} after two minutes`);
    await sleep(peer.name === 'Skein' ? 20 : 200);
  }
}

const makesJob = ({ method, path }: ApiCall, { status, body }: ApiAnswer): boolean =>
  status === 200 &&
  typeof body === 'number' &&
  (method !== 'GET' || /\/(info|storage)\b/.test(path)) &&
  !path.startsWith('/version');

/** For each call what came of it: status, body, and how its job ended. */
export async function askAll(
  peer: Peer,
  rounds: readonly (readonly ApiCall[])[],
): Promise<readonly unknown[]> {
  const seen: unknown[] = [];
  for (const round of rounds) {
    const answers: ApiAnswer[] = [];
    for (const call of round) answers.push(await peer.ask(call));
    for (const [at, answer] of answers.entries()) {
      const { body } = answer;
      // As text: of numbers only the type is compared.
      const status = String(answer.status);
      if (makesJob(round[at]!, answer)) seen.push({ status, job: await ended(peer, body as number) });
      // The text of an error is ours.
      else seen.push(status === '200' ? { status, body } : { status });
    }
  }
  return seen;
}

function partOf({ output }: Command, stdout: string): unknown {
  if (output === 'json') return JSON.parse(stdout || 'null');
  const lines = stdout.trimEnd().split('\n');
  if (output === 'all') return lines.map((line) => line.trim());
  if (output === 'words') return lines[0]!.trim().split(/\s+/);
  // By name, so that more of them are no difference.
  if (output === 'labels')
    return Object.fromEntries(
      lines.flatMap((line) => (/^[\s-]*([^:]+):/.exec(line) ?? []).slice(1)).map((label) => [label, true]),
    );
  return null;
}

/** For each command its exit status and what of its output counts. */
export async function runAll(
  peer: Peer,
  commands: readonly Command[],
  together = 1,
): Promise<readonly unknown[]> {
  const seen: unknown[] = [];
  const next = commands.entries();
  const work = async (): Promise<void> => {
    for (const [at, command] of next) {
      const { code, stdout } = await peer.run(command.line.split(' '));
      seen[at] = { exit: String(code), output: partOf(command, stdout) };
    }
  };
  await Promise.all(Array.from({ length: together }, work));
  return seen;
}
