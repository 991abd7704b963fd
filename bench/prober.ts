/**
 * Tracks which node answers at an address. It probes continuously from a client's namespace, from
 * `startProber` until `end`.
 */
import { type Child, scriptArgv, startChild } from './child.ts';
import { nowMs, until } from './clock.ts';
import { onLine } from './line-reader.ts';

export interface Answer {
  readonly sent_ms: number;
  readonly at_ms: number;
  readonly name: string;
}

export interface Prober {
  /** Resolves to the name of the node that currently answers. It waits for an answer if there is none yet. */
  owner(): Promise<string>;
  /** Resolves to the first answer from a node other than `owner`, to a probe sent at `since_ms` or later. */
  firstOther(owner: string, since_ms: number, timeout_ms: number): Promise<Answer>;
  end(): Promise<void>;
}

const max_answers = 20_000;
const fresh_ms = 300;

export async function startProber(
  namespace: string,
  address: string,
  port: number,
  log: string,
): Promise<Prober> {
  const child: Child = await startChild(scriptArgv('probe-client.ts', address, String(port)), {
    namespace,
    log,
    pipe: true,
  });
  const answers: Answer[] = [];
  onLine(child, (line) => {
    const [sent = '', at = '', name = ''] = line.split(' ');
    answers.push({ sent_ms: Number(sent), at_ms: Number(at), name });
    if (answers.length > max_answers) answers.splice(0, max_answers / 2);
  });
  return {
    owner: () =>
      until(`an answer of ${address}`, 30_000, 20, () => {
        const last = answers.at(-1);
        return last && nowMs() - last.at_ms < fresh_ms ? last.name : null;
      }),
    firstOther: (owner, since_ms, timeout_ms) =>
      until(
        `an answer of ${address} by another than ${owner}`,
        timeout_ms,
        2,
        () => answers.find((answer) => answer.sent_ms >= since_ms && answer.name !== owner) ?? null,
      ),
    end: () => child.end(),
  };
}
