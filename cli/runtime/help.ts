/** The layout of `--help`: required options first, examples last, and no line wider than the terminal. */
import { type Command, Help, type HelpConfiguration, type Option } from 'commander';
import { type Example, examplesOf, shellWords } from './examples.ts';

/**
 * The widest option that has its description on the same line, in columns. A longer option has it on the next
 * line, so that it does not squeeze all other descriptions.
 */
const max_term_width = 28;
const default_width = 80;
/** All commands that submit jobs have these. They are listed after the command's own options. */
const job_options: ReadonlySet<string> = new Set([
  '--submit',
  '--print-jobid',
  '--priority',
  '--reason',
  '--dry-run',
]);

const longOf = (item: Command | Option): string => ('long' in item ? (item.long ?? '') : '');

/** Breaks a command line with backslashes, but never between an option and its value. */
function wrapCommandLine(line: string, width: number): readonly string[] {
  const parts: string[] = [];
  for (const word of shellWords(line)) {
    const is_value = /^-\S+$/.test(parts.at(-1) ?? '') && !word.startsWith('-');
    parts.push(is_value ? `${parts.pop()} ${word}` : word);
  }
  const lines: string[] = [];
  let current = ' ';
  for (const [at, part] of parts.entries()) {
    const longer = `${current} ${part}`;
    const reserved = at === parts.length - 1 ? 0 : ' \\'.length;
    if (at > 0 && longer.length + reserved > width) {
      lines.push(`${current} \\`);
      current = `    ${part}`;
    } else current = longer;
  }
  return [...lines, current];
}

function exampleLines({ line, note }: Example, helper: Help): readonly string[] {
  const width = helper.helpWidth ?? default_width;
  const comment = note === undefined ? [] : helper.boxWrap(note, width - '  # '.length).split('\n');
  return [...comment.map((text) => `  # ${text}`), ...wrapCommandLine(line, width)];
}

function programName(command: Command): string {
  return command.parent ? programName(command.parent) : command.name();
}

export const help_layout: HelpConfiguration = {
  showGlobalOptions: true,
  minWidthToWrap: 20,
  // List subcommands without their arguments, to keep the list narrow. The arguments are in each command's
  // own help.
  subcommandTerm: (command) => [command.name(), ...command.aliases()].join('|'),
  padWidth: (command, helper) => Math.min(Help.prototype.padWidth(command, helper), max_term_width),
  formatItem(term, term_width, description, helper) {
    const format = (shown: string): string =>
      Help.prototype.formatItem.call(helper, shown, term_width, description, helper);
    return term.length > term_width && description !== '' ? `  ${term}\n${format('')}` : format(term);
  },
  groupItems(all, visible, headingOf) {
    const required = visible.filter((item) => 'mandatory' in item && item.mandatory);
    const submits = all.some((item) => longOf(item) === '--submit');
    const of_job = visible.filter((item) => submits && job_options.has(longOf(item)));
    const others = visible.filter((item) => !required.includes(item) && !of_job.includes(item));
    const groups = [...Help.prototype.groupItems(all, others, headingOf)];
    return new Map([['Required options:', required], ...groups, ['Job options:', of_job]]);
  },
  formatHelp(command, helper) {
    const text = Help.prototype.formatHelp.call(helper, command, helper);
    // The `gnt-*` programs share these commands, but the examples are written for `skein`.
    const examples = programName(command) === 'skein' ? examplesOf(command) : [];
    if (examples.length === 0) return text;
    return [text, 'Examples:', ...examples.flatMap((example) => exampleLines(example, helper)), ''].join(
      '\n',
    );
  },
};
