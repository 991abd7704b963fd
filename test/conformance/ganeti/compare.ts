/**
 * Lists all requests of the comparison with Ganeti, collects one side's answers, and finds where the two
 * sides differ.
 */
import { isDeepStrictEqual } from 'node:util';
import { rounds, usual_instance } from './api-calls.ts';
import { askAll, runAll } from './ask-both.ts';
import { acts, looks } from './commands.ts';
import { contrast } from './contrast.ts';
import type { Peer } from './peer.ts';

/**
 * Formats a request body. For the creation of an instance, it shows only the fields that differ from
 * `usual_instance`.
 */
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

/**
 * Masks version numbers, so that a new version on either side does not change the text of a known difference.
 */
const withoutVersions = (line: string): string =>
  line.replace(/("\(ganeti\) version|"skein) \d[^"]*/g, '$1 N');

/**
 * Returns a line `question | difference` for each difference. If the statuses differ, only that is reported.
 */
export function differencesOf(theirs: readonly unknown[], ours: readonly unknown[]): readonly string[] {
  const lines = questions.flatMap((question, at) => {
    const found = contrast(theirs[at], ours[at]);
    const status = found.filter((line) => line.startsWith('status: '));
    return (status.length > 0 ? status : found).map((line) => `${question} | ${withoutVersions(line)}`);
  });
  // Ignore query fields that only Skein has. Like additional keys in an object, they break no client.
  return [...new Set(lines)].filter((line) => !/^GET \/2\/query\/\w+\/fields \| .*: ours alone$/.test(line));
}
