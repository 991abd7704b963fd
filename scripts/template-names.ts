/**
 * Reports disk template names that are hard-coded in product code. Code that compares names silently does the
 * wrong thing when a template is added, so it should ask src/config/disk-templates.ts instead. Names inside
 * messages are not checked.
 */
import { policy_template_names } from '../src/config/disk-templates.ts';
import { blanked, type Violation } from './boundaries.ts';

/** The files that may name templates. If `names` is given, only those templates are allowed. */
const exceptions: readonly { readonly path: RegExp; readonly names?: readonly string[] }[] = [
  // The table and the drivers.
  { path: /^src\/config\/disk-templates\.ts$/ },
  { path: /^src\/drivers\/storage\/(registry\.ts$|[^/]+\/)/ },
  // The mappings to and from Ganeti's templates, Ganeti's ways to print them, and placement's own table.
  { path: /^src\/ganeti\/(disks|export-document)\.ts$/ },
  { path: /^cli\/(ganeti\/describe|htools\/show-policy)\.ts$/ },
  { path: /^src\/placement\/model\/(cluster|default-policy)\.ts$/ },
  // Proxmox has a storage type of this name, and Ceph has a program.
  { path: /^cli\/import\/proxmox\/storage\.ts$/, names: ['rbd'] },
  // Ganeti has a data collector of this name.
  {
    path: /^src\/(config\/cluster\/data-collectors|node\/services\/monitor\/mond\/collectors)\.ts$/,
    names: ['drbd'],
  },
];

/** These are also ordinary words, so they count only on a line that is about templates. */
const ordinary_words: readonly string[] = ['file', 'mirror', 'plain', 'ext'];
const about_templates = /template|dev_type/i;

const names = policy_template_names.join('|');
/** A whole string literal, or a key of an object. */
const name_pattern = new RegExp(`(['"\`])(${names})\\1|(?<=^\\s*|[{,] )(${names})(?=: )`, 'gm');

/** Every misplaced name in one file. `path` is relative to the project, with forward slashes. */
export function checkTemplateNames(path: string, source: string): readonly Violation[] {
  if (!/^(src|cli)\//.test(path) || /\.test\.ts$|\/testing\//.test(path)) return [];
  const code = blanked(source);
  const code_lines = code.split('\n');
  const violations: Violation[] = [];
  for (const match of source.matchAll(name_pattern)) {
    const is_key = match[2] === undefined;
    const name = match[2] ?? match[3]!;
    // Comments and the insides of longer strings are blank in `code`.
    if (code[match.index] !== source[match.index]) continue;
    if (exceptions.some((each) => each.path.test(path) && (each.names?.includes(name) ?? true))) continue;
    const line = source.slice(0, match.index).split('\n').length;
    if (ordinary_words.includes(name)) {
      const is_field = /(\bPick|\bOmit)<[^>]*$/.test(code.slice(0, match.index).split('\n').at(-1)!);
      if (is_key || is_field || !about_templates.test(code_lines[line - 1]!)) continue;
    }
    const message = `the disk template "${name}" is named here: ask src/config/disk-templates.ts what a template can do`;
    violations.push({ file: path, line, message });
  }
  return violations;
}
