/**
 * Parses data-driven test files into cases. A case has a directive line, input lines, `----`, and the
 * expected output up to a blank line. If the output begins with a second `----`, it extends to the next pair
 * of `----` lines. The parser runs nothing, and must never skip a line that it does not understand.
 */

export interface Case {
  /** The line number of the directive, counted from 1. */
  readonly line: number;
  readonly command: string;
  /** The arguments in order. An argument without a value has an empty list. */
  readonly args: readonly (readonly [key: string, values: readonly string[]])[];
  readonly input: readonly string[];
  /** The expected output. It ends with a line feed unless it is empty. */
  readonly expected: string;
}

const fence = '----';
const directive = /^[\w-]+(\s+[\w-]+(=(\([^()]*\)|[^\s()]+))?)*\s*$/;
const argument = /\s([\w-]+)(?:=(?:\(([^()]*)\)|(\S+)))?/g;

/** @throws SyntaxError naming the line */
export function parseCases(text: string): readonly Case[] {
  const lines = text.split('\n');
  const cases: Case[] = [];
  for (let at = 0; at < lines.length;) {
    const head = lines[at]!;
    if (head.trim() === '' || head.startsWith('#')) {
      at += 1;
      continue;
    }
    if (!directive.test(head)) throw new SyntaxError(`line ${at + 1}: not a directive: ${head}`);
    const cut = lines.indexOf(fence, at);
    if (cut < 0) throw new SyntaxError(`line ${at + 1}: no "${fence}" follows`);
    const fenced = lines[cut + 1] === fence;
    const begin = fenced ? cut + 2 : cut + 1;
    let end = begin;
    const isEnd = fenced
      ? () => lines[end] === fence && lines[end + 1] === fence
      : () => lines[end]!.trim() === '';
    while (end < lines.length && !isEnd()) end += 1;
    if (fenced && end === lines.length) throw new SyntaxError(`line ${cut + 1}: the output has no end`);
    cases.push({
      line: at + 1,
      command: /^[\w-]+/.exec(head)![0],
      args: argumentsOf(head),
      input: lines.slice(at + 1, cut),
      expected: lines
        .slice(begin, end)
        .map((line) => `${line}\n`)
        .join(''),
    });
    at = fenced ? end + 2 : end;
  }
  return cases;
}

function argumentsOf(head: string): Case['args'] {
  return [...head.matchAll(argument)].map(([, key = '', list, single]) => {
    if (list !== undefined) return [key, list.split(',').map((value) => value.trim())] as const;
    return [key, single === undefined ? [] : [single]] as const;
  });
}

/** Returns the values of one argument, or undefined if the case lacks that argument. */
export function valuesOf(of: Case, key: string): readonly string[] | undefined {
  return of.args.find(([name]) => name === key)?.[1];
}
