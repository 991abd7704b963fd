/**
 * Compares a scenario's log with its golden log. Both must have the same lines, each the same number of
 * times. Times may differ a little, and nearly simultaneous lines may be in any order, because harmless
 * changes to the agent shift both.
 */

export interface LogLine {
  readonly at_s: number;
  readonly text: string;
}

/** A line's time may differ by this many seconds, plus the fraction `slack_share` of that time. */
const slack_s = 5;
const slack_share = 0.1;

export const formatLog = (lines: readonly LogLine[]): string =>
  lines.map(({ at_s, text }) => `${at_s.toFixed(0).padStart(5)} s  ${text}\n`).join('');

/** @throws Error if a line does not have the expected format. */
export function parseLog(text: string): readonly LogLine[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [, at, what] = /^ *(-?\d+) s {2}(.*)$/.exec(line) ?? [];
      if (at === undefined || what === undefined)
        throw new Error(`log.golden: "${line}" is no line of a log`);
      return { at_s: Number(at), text: what };
    });
}

/**
 * Returns one line per difference: `-` if it is only in the golden log, `+` if it is only in the new one, and
 * `~` if its time has changed.
 */
export function differences(kept: readonly LogLine[], found: readonly LogLine[]): readonly string[] {
  const byText = (lines: readonly LogLine[]) => Map.groupBy(lines, (line) => line.text);
  const [before, now] = [byText(kept), byText(found)];
  const wrong: string[] = [];
  for (const text of new Set([...before.keys(), ...now.keys()])) {
    const [old, fresh] = [before.get(text) ?? [], now.get(text) ?? []];
    for (const { at_s } of old.slice(fresh.length)) wrong.push(`- ${at_s.toFixed(0)} s  ${text}`);
    for (const { at_s } of fresh.slice(old.length)) wrong.push(`+ ${at_s.toFixed(0)} s  ${text}`);
    old.forEach((line, nth) => {
      const other = fresh[nth];
      if (other === undefined || Math.abs(other.at_s - line.at_s) <= slack_s + slack_share * line.at_s)
        return;
      wrong.push(`~ ${line.at_s.toFixed(0)} s is now ${other.at_s.toFixed(0)} s  ${text}`);
    });
  }
  return wrong;
}
