/** Decides which test files share a process. */
import { readFileSync } from 'node:fs';

/** Larger groups would save little more, and would keep one core busy after the other has finished. */
const max_files = 50;

/** A file that changes its process, or starts itself again, must not meet another. */
const uses_its_process =
  /process\.(env\b[^;\n]*[^=!]= |(chdir|umask|on|once|exit|argv|execArgv|sete?[ug]id)\b)|(delete|assign\() ?process\.env|import\.meta\.(filename|main)/;

/** Returns the files of each process. Neighbours load the same modules, so they stay together. */
export function groupFiles(files: readonly string[]): readonly (readonly string[])[] {
  // These start real agents, and take the longest.
  const isSmoke = (file: string): boolean => file.startsWith('test/smoke/');
  const alone = files.filter((file) => isSmoke(file) || uses_its_process.test(readFileSync(file, 'utf8')));
  const others = files.filter((file) => !alone.includes(file));
  const groups = Map.groupBy(others, (_, index) => Math.floor(index / max_files));
  return [
    ...alone.filter(isSmoke).map((file) => [file]),
    ...groups.values(),
    // These are short, so they fill the gaps at the end.
    ...alone.filter((file) => !isSmoke(file)).map((file) => [file]),
  ];
}
