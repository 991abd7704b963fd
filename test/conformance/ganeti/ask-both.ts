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

/** What follows the first colon of a 400 says what is wrong, in words of each side's own. */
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
      else seen.push(status === '200' ? { status, body } : { status, error: errorOf(answer) });
    }
  }
  return seen;
}

/** A line of a job's log: its form is Ganeti's, its words are not. */
const log_line = /^\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4} /;

/** Without what is drawn or counted. */
const general = (line: string): string =>
  line
    .replace(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'UUID')
    .replace(/^(Waiting for job |Submitted jobs |Archived |)\d+(, \d+)*(?=: | |$)/, '$1N');

function partOf({ output = 'all' }: Command, stdout: string): unknown {
  if (output === 'none') return null;
  if (output === 'json') return JSON.parse(stdout || 'null');
  // Ganeti takes the two bounds from a set, so either may begin the list item.
  const lines = stdout
    .replace(/- (?=(min|max)\/\d)/g, '  ')
    .split('\n')
    .slice(0, -1);
  if (output === 'all') return lines.filter((line) => !log_line.test(line)).map(general);
  if (output === 'words') return (lines[0] ?? '').trim().split(/\s+/);
  // By name, so that more of them are no difference.
  const labels = lines.map((line) => /^.*?: /.exec(line)?.[0] ?? line.replace(/\d{10,}/, 'N'));
  return Object.fromEntries(labels.map((label) => [JSON.stringify(label), true]));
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
