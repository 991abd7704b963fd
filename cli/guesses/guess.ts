/**
 * Turns a command line that `skein` does not know into the one that was meant, or into a hint. It is loaded
 * only for such lines, and never for the `gnt-*` programs.
 */
import type { Command } from 'commander';
import { childOf, isWord, namesOf, unknownWord, words } from '../runtime/command-words.ts';
import { usageError } from '../runtime/exit-status.ts';
import { type Find, hintFor } from './hint.ts';
import {
  argument_hints,
  type Guesses,
  instance_verbs,
  last_arguments,
  replacements,
  verbs,
} from './table.ts';

type Line = readonly string[];

const lookUp = (table: Guesses, typed: Line): string | undefined =>
  table.find(([alternatives]) => alternatives.split(', ').includes(typed.join(' ')))?.[1];

/** Replaces the first `count` words of a line, and keeps its options. */
function replaceWords(argv: Line, count: number, meant: Line): Line {
  const places = argv.flatMap((arg, at) => (isWord(arg, at, argv) ? at : [])).slice(0, count);
  return argv.flatMap((arg, at) => (at === places[0] ? meant : places.includes(at) ? [] : arg));
}

/** Returns the name of the subcommand of which `word` is the plural, if any. */
function singularOf(group: Command, word: string): string | undefined {
  if (!word.endsWith('s')) return undefined;
  const singular = word.slice(0, -1);
  const child = childOf(group, lookUp(replacements, [singular]) ?? singular);
  // Only nouns have plurals. Below the first level, they are the commands that have subcommands.
  return child && (!group.parent || child.commands.length > 0) ? child.name() : undefined;
}

/**
 * Replaces the first unknown word of a line with a command. Returns null if there is nothing to replace.
 * @throws CliError if the word gets a hint instead
 */
async function correctWord(argv: Line, find: Find): Promise<Line | null> {
  const group = await find(argv);
  const word = unknownWord(group, argv);
  if (word === undefined) return null;
  const path = namesOf(group);
  const typed = [...path, word];
  for (const phrase of [words(argv).slice(0, typed.length + 1), typed]) {
    const meant = lookUp(replacements, phrase);
    if (meant) return replaceWords(argv, phrase.length, meant.split(' '));
  }
  if (path.length === 0 && instance_verbs.includes(word)) return replaceWords(argv, 1, ['instance', word]);
  const verb = lookUp(verbs, [word]);
  // `backup remove` and `backup delete` differ, so `backup rm` is unclear.
  const is_unclear = verb === 'remove' && childOf(group, 'delete') !== childOf(group, verb);
  if (verb && childOf(group, verb) && !is_unclear) return replaceWords(argv, typed.length, [...path, verb]);
  const noun = singularOf(group, word);
  if (!noun || !childOf(await find([...path, noun]), 'list')) {
    const hint = await hintFor(group, words(argv), find);
    if (hint) throw usageError(`unknown command '${word}'`, hint);
    return null;
  }
  // A word after an option of `list` is the value of that option, and no verb.
  const next = argv.slice(argv.lastIndexOf(word) + 1).find((arg) => arg !== '--json');
  const has_verb = next !== undefined && !next.startsWith('-');
  return replaceWords(argv, typed.length, [...path, noun, ...(has_verb ? [] : ['list'])]);
}

/**
 * Returns the line that is meant by one with an unknown command, or null if there is no guess.
 * @throws CliError with a hint
 */
export async function guessCommand(argv: Line, find: Find): Promise<Line | null> {
  const [first, ...topic] = words(argv);
  // Only the names of commands are kept, so that a request for help can never run anything.
  if (first === 'help') return [...namesOf(await find((await guessCommand(topic, find)) ?? topic)), '--help'];
  const corrected = await correctWord(argv, find);
  return corrected && ((await guessCommand(corrected, find)) ?? corrected);
}

/**
 * Returns the line that is meant by one with an argument too many, or null if there is no guess.
 * @param command the command that has just refused the line
 * @throws CliError with a hint
 */
export function guessArgument(argv: Line, command: Command): Line | null {
  const [value, ...more] = command.args.slice(command.registeredArguments.length);
  if (value === undefined || more.length > 0) return null;
  const path = namesOf(command);
  const flag = last_arguments[path.join(' ')]?.(value);
  const option = flag && command.options.find(({ long }) => long === flag);
  const hint = option ? `${flag} ${value}, given once` : lookUp(argument_hints, path);
  if (hint === undefined || value.startsWith('-')) return null;
  const at = argv.indexOf(value);
  const is_clear = at === argv.lastIndexOf(value) && !argv.includes('--');
  if (option && is_clear && command.getOptionValue(option.attributeName()) === undefined)
    return argv.with(at, `${flag}=${value}`);
  throw usageError(`too many arguments for '${command.name()}': "${value}" was not expected`, hint);
}
