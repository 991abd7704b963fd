/**
 * Sends all API calls and commands to one side, Ganeti or Skein, and reduces the answers to the parts that
 * can be compared with the other side's.
 */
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

/** Reduces an error to its class and code, because Skein words its messages differently. */
function resultOf(result: unknown): unknown {
  if (!Array.isArray(result) || typeof result[0] !== 'string' || !/Error|Lost|Abort|Canceled/.test(result[0]))
    return result;
  const [kind, details] = result as [string, unknown];
  return { error: kind, code: Array.isArray(details) ? (details[1] ?? null) : null };
}

/**
 * Cuts the message of a 400 at its first colon. The rest describes the mistake, and each side words that
 * differently.
 */
function errorOf({ status, body }: ApiAnswer): unknown {
  const error = body as { readonly message: string } | null;
  return error && status === 400 ? { ...error, message: error.message.split(':')[0] } : error;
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

/** Returns the outcome of each call: its status, and its body or the result of its job. */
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
      // Convert the status to a string, because for numbers only the type is compared.
      const status = String(answer.status);
      if (makesJob(round[at]!, answer)) seen.push({ status, job: await ended(peer, body as number) });
      else seen.push(status === '200' ? { status, body } : { status, error: errorOf(answer) });
    }
  }
  return seen;
}

/** Matches a line of a job's log. Skein uses Ganeti's format for these lines, but other words. */
const log_line = /^\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4} /;

/** Masks the UUIDs and job numbers in a line. */
const general = (line: string): string =>
  line
    .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'UUID')
    .replace(/^(Waiting for job |Submitted jobs |Archived |)\d+(, \d+)*(?=: | |$)/, '$1N');

function partOf({ output = 'all' }: Command, stdout: string): unknown {
  if (output === 'none') return null;
  if (output === 'json') return JSON.parse(stdout || 'null');
  // Ganeti takes the `min` and `max` bounds from a set, so either may come first in the list item.
  const lines = stdout
    .replace(/- (?=(min|max)\/\d)/g, '  ')
    .split('\n')
    .slice(0, -1);
  if (output === 'all') return lines.filter((line) => !log_line.test(line)).map(general);
  if (output === 'words') return (lines[0] ?? '').trim().split(/\s+/);
  // Return the labels as keys of an object, so that additional labels of ours do not count as a difference.
  const labels = lines.map((line) => /^.*?: /.exec(line)?.[0] ?? line.replace(/\d{10,}/, 'N'));
  return Object.fromEntries(labels.map((label) => [JSON.stringify(label), true]));
}

/** Returns the exit status of each command, and the part of its output that is compared. */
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
