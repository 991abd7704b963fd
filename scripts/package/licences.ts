/** The licences that a package must carry. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const licence_separator = `\n${'='.repeat(78)}\n`;

/** Tools, of which nothing is shipped, and Node, whose licence comes from the chosen release. */
const not_libraries =
  /^node_modules\/(@biomejs|@types|@?esbuild|@?typescript|fast-check|pure-rand|undici-types|node-linux-)/;

export function libraryLicences(root: string): readonly string[] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const { packages } = JSON.parse(read('package-lock.json')) as {
    packages: Record<string, { license?: string }>;
  };
  return Object.entries(packages)
    .filter(([dir]) => dir !== '' && !not_libraries.test(dir) && existsSync(join(root, dir)))
    .map(([dir, { license = 'see below' }]) => {
      const files = readdirSync(join(root, dir)).filter((name) => /^licen[cs]e/i.test(name));
      const name = dir.split('node_modules/').at(-1);
      return [`${name} (${license})`, ...files.map((file) => read(join(dir, file)))].join('\n\n');
    });
}
