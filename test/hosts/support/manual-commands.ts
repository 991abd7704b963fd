/** Reads the manual's commands that check and restore a backup without Skein. */

import { readFileSync } from 'node:fs';

/** The scripts run in the backup's folder, and need the variable `id`. */
export function manualCommands(): Readonly<Record<'format_1' | 'format_2' | 'format_2_fast', string>> {
  const page = readFileSync(new URL('../../../docs/reference/backups.md', import.meta.url), 'utf8');
  const blocks = page.split('## Restore without Skein')[1]!.matchAll(/```sh\n(?:cd .*\nid=.*\n)?([^`]+)/g);
  const [format_1, format_2, fast] = [...blocks].map(([, script]) => script) as [string, string, string];
  return { format_1, format_2, format_2_fast: format_2.replace(/^blocks\(\).*\n/m, () => fast) };
}
