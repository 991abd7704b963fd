/** All questions, the answers of one side to them, and where two sides differ. */
import { isDeepStrictEqual } from 'node:util';
import { rounds, usual_instance } from './api-calls.ts';
import { askAll, runAll } from './ask-both.ts';
import { acts, looks } from './commands.ts';
import { contrast } from './contrast.ts';
import type { Peer } from './peer.ts';

/** Of a body that makes an instance, only what sets it apart from the usual one. */
function shortBody(body: unknown): string {
  if (typeof body !== 'object' || body === null || !('os_type' in body)) return JSON.stringify(body) ?? '';
  const usual: Readonly<Record<string, unknown>> = usual_instance;
  const own = Object.entries(body).filter(([key, value]) => !isDeepStrictEqual(value, usual[key]));
  return JSON.stringify(Object.fromEntries(own));
}

export const questions = [
  ...rounds
    .flat()
    .map(({ method, path, body, text, user }) =>
      [method, path, text ?? shortBody(body), user].filter(Boolean).join(' '),
    ),
  ...[...looks, ...acts].map(({ line }) => line),
];

export const answersOf = async (peer: Peer): Promise<readonly unknown[]> => [
  ...(await askAll(peer, rounds)),
  ...(await runAll(peer, looks, 2)),
  ...(await runAll(peer, acts)),
];

/** Either side's may change without the difference being another. */
const withoutVersions = (line: string): string =>
  line.replace(/("\(ganeti\) version|"skein) \d[^"]*/g, '$1 N');

/** One `question | difference` for each. Answers of another status differ in that alone. */
export function differencesOf(theirs: readonly unknown[], ours: readonly unknown[]): readonly string[] {
  const lines = questions.flatMap((question, at) => {
    const found = contrast(theirs[at], ours[at]);
    const status = found.filter((line) => line.startsWith('status: '));
    return (status.length > 0 ? status : found).map((line) => `${question} | ${withoutVersions(line)}`);
  });
  // As with more keys in an object, more fields to ask for disturb nobody.
  return [...new Set(lines)].filter((line) => !/^GET \/2\/query\/\w+\/fields \| .*: ours alone$/.test(line));
}
