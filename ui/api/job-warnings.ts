/** Extracts the warnings from a job's log, the same ones that the command line prints. */

export type LogLine = readonly [serial: number, time: readonly [number, number], type: string, text: unknown];

export interface JobWarning {
  readonly job: number;
  readonly text: string;
}

export const lineText = ([, , , text]: LogLine): string =>
  typeof text === 'string' ? text : JSON.stringify(text);

export function warningsOf(job: number, log: readonly LogLine[]): readonly JobWarning[] {
  const texts = log.filter(([, , type]) => type === 'warning').map(lineText);
  return [...new Set(texts)].map((text) => ({ job, text }));
}
