/** Finds the commands that the manual shows and that messages recommend. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWords } from '../../cli/runtime/examples.ts';

export const root = join(import.meta.dirname, '../..');
export const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const fenced = /^ *```(\w*)\n([\s\S]*?)^ *```/gm;
export const withoutBlocks = (page: string): string => read(page).replace(fenced, '');

/** The pages whose examples a user is meant to type. */
export const guides: readonly string[] = globSync(
  ['README.md', 'docs/{guide,runbooks}/*.md', 'docs/reference/backups.md'],
  {
    cwd: root,
  },
).sort();

/**
 * The placeholder for a value that is interpolated into a message, and for an argument that a sentence omits.
 */
export const unknown_value = 'xvaluex';

/** A program and its arguments, as a shell would pass them. */
export type Words = readonly string[];

const programs = /^(skeind?|gnt-[a-z]+|burnin|ovfconverter|hail|hbal|hcheck|hinfo|hroller|hspace)$/;
const unquoted = (word: string): string => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2');

/** Skein's commands in one line of a shell script, without redirections and comments. */
export function commandsInLine(line: string): readonly Words[] {
  const substituted = [...line.matchAll(/\$\(([^()]*)\)/g)].flatMap(([, inner]) => commandsInLine(inner!));
  const commands: string[][] = [[]];
  for (const word of shellWords(line.replace(/^\s*(\w+# |npx |exec |ssh \S+ )/, ''))) {
    if (word.startsWith('#') || word === '"$@"') break;
    if (!/^(\d?[<>]|[|&;])/.test(word)) commands.at(-1)!.push(unquoted(word.replace(/;$/, '')));
    if (/^(\d?[<>]|[|&;])|;$/.test(word)) commands.push([]);
  }
  return [...substituted, ...commands.filter(([program = '']) => programs.test(program))];
}

/** The commands of a page's shell blocks, in order. */
export function blockCommands(page: string): readonly Words[] {
  return [...read(page).matchAll(fenced)]
    .filter(([, language]) => language === 'sh')
    .flatMap(([, , body]) => body!.replaceAll('\\\n', ' ').split('\n'))
    .flatMap(commandsInLine);
}

/** The commands of a page's code spans. They may lack arguments. */
export function inlineCommands(page: string): readonly Words[] {
  return [...withoutBlocks(page).matchAll(/`([^`]+)`/g)]
    .flatMap(([, span]) => commandsInLine(span!.replace(/\s+/g, ' ')))
    .filter((words) => words.length > 1);
}

/**
 * The commands in a message. Each runs to the next punctuation mark, so it may end with words of the
 * sentence.
 */
export function commandsInMessage(text: string): readonly Words[] {
  const start = String.raw`(?<![\w/.:=-]|--[\w-]+ )(?:skein|gnt-[a-z]+) (?=[a-z-])`;
  const rest = String.raw`(?:'[^'\n]*'(?= |$)|(?![,;:.](?:\s|$)| [(|&>]|${start})[^\n\x60"'()<])*`;
  return [...text.matchAll(new RegExp(start + rest, 'gm'))].map(([command]) =>
    shellWords(command).map(unquoted),
  );
}

/** Returns the string literals of a source file. Each `${…}` in a template becomes {@link unknown_value}. */
export function stringsOf(source: string): readonly string[] {
  const strings: string[] = [];
  const keep = (literal: string): string => {
    strings.push(literal.slice(1, -1).replaceAll('\\n', '\n').replace(/\\(.)/g, '$1'));
    return '';
  };
  const plain_template = /`(?:\\.|(?!\$\{)[^`\\\n])*`/g;
  const quoted = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/g;
  const literal = new RegExp(`${quoted.source}|${plain_template.source}`, 'g');
  const joined = source.replace(/(['`]) \+\n\s*\1/g, '');
  for (let line of joined.split('\n').filter((each) => !/^\s*(\/?\*|\/\/)/.test(each))) {
    // Replace the innermost `${…}` first, because its expression may contain strings of its own.
    for (let before = ''; line !== before;) {
      before = line;
      line = line.replace(/\$\{((?:[^{}]|(?<!\$)\{[^{}]*\})*)\}/g, (_all, expression: string) => {
        expression.replace(literal, keep);
        return unknown_value;
      });
    }
    line.replace(literal, keep);
  }
  return strings;
}
