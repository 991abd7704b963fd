/**
 * Names the command that a user of another tool means, from the nouns and the verb of the typed words.
 * A wrong hint is worse than none, so a verb counts only if every other word is understood and fits.
 */
import type { Command } from 'commander';
import { childOf, namesOf } from '../runtime/command-words.ts';
import { type Subject, subjects } from './subjects.ts';
import { type Meaning, meaningOf, type Verb } from './vocabulary.ts';

/** Loads the deepest command that a line names, without running it. */
export type Find = (argv: readonly string[]) => Promise<Command>;

/** These verbs mean the same in every group of commands. */
const common_verbs: readonly Verb[] = ['list', 'info', 'add', 'remove', 'modify', 'rename'];
/** A noun may follow these verbs, as in `add node`. After any other, the next word is a name. */
const leading_verbs: readonly Verb[] = ['list', 'info', 'add'];

const isEmpty = ({ nouns, verbs, implied }: Meaning): boolean =>
  nouns.length + verbs.length === 0 && implied === undefined;

/** Reads on after the first `count` words, as in `storage volume list`, until the arguments begin. */
function readCommand(typed: readonly string[], count: number): Meaning {
  const meaning = meaningOf(typed.slice(0, count));
  const { nouns, verbs, is_complete } = meaning;
  const lacks_word = verbs.length === 0 || (nouns.length === 0 && leading_verbs.includes(verbs[0]!));
  const goes_on = is_complete && lacks_word && count < typed.length && meaningOf([typed[count]!]).is_complete;
  return goes_on ? readCommand(typed, count + 1) : meaning;
}

function verbOf({ nouns, verbs, implied, is_complete }: Meaning, subject: Subject): Verb | undefined {
  const fitting = ['instance', 'cluster', ...subject.nouns, ...(subject.within ?? [])];
  if (!is_complete || verbs.length > 1 || !nouns.every((noun) => fitting.includes(noun))) return undefined;
  return verbs[0] ?? implied;
}

function commonHint(group: Command, verb: Verb | undefined): string | undefined {
  const command = verb && common_verbs.includes(verb) ? childOf(group, verb) : undefined;
  if (command === undefined) return undefined;
  const needs_options = verb === 'modify' || command.options.some(({ mandatory }) => mandatory);
  const args = command.registeredArguments.filter(
    ({ required }, at) => required || (verb === 'info' && at === 0),
  );
  const rest = needs_options ? ['--help'] : args.map((arg) => arg.name().replace(/s$/, '').toUpperCase());
  return `\`${[...namesOf(command), ...rest].join(' ')}\``;
}

async function subjectHint(meaning: Meaning, find: Find): Promise<string | undefined> {
  const subject =
    subjects.find(({ nouns }) => nouns.every((noun) => meaning.nouns.includes(noun))) ?? subjects.at(-1)!;
  const { group, hints, otherwise } = subject;
  const verb = verbOf(meaning, subject);
  const own = verb && hints?.[verb];
  if (own || group === undefined) return own ?? otherwise;
  const help = `\`${group} --help\``;
  if (meaning.verbs.length === 0 && verb === undefined) return otherwise ?? help;
  return commonHint(await find(group.split(' ')), verb) ?? help;
}

/** Whether the vocabulary describes the group. `backup config`, for example, is no kind of backup. */
function isDescribed(path: readonly string[]): boolean {
  if (path.length > 1) return subjects.some(({ group }) => group === path.join(' '));
  return meaningOf(path).is_complete;
}

/** Returns the hint with its commands in backticks, or undefined if the word may be a typing error. */
export async function markedHint(
  group: Command,
  typed: readonly string[],
  find: Find,
): Promise<string | undefined> {
  const path = namesOf(group);
  const word = typed[path.length]!;
  const own = meaningOf([word]);
  if (!isDescribed(path)) {
    if (!own.is_complete || own.nouns.length > 0 || own.verbs.length !== 1) return undefined;
    return commonHint(group, own.verbs[0]) ?? `\`${path.join(' ')} --help\``;
  }
  const resembles = group.commands.some((child) => child.name().startsWith(word.slice(0, 3)));
  // Other tools take a name directly after `import` and `export`.
  if (isEmpty(own) && !resembles && meaningOf(path).verbs.length > 0)
    return subjectHint(meaningOf(path), find);
  if (!own.is_complete && (isEmpty(own) || isMistyped(group, word))) return undefined;
  const meaning = readCommand(typed, path.length + 1);
  return isEmpty(meaning) || (!meaning.is_complete && meaning.nouns.length === 0)
    ? undefined
    : subjectHint(meaning, find);
}

/** Whether the word has nearly the letters of a command, as `grow-dsik` has. The parser suggests it. */
function isMistyped(group: Command, word: string): boolean {
  const letters = (text: string): ReadonlySet<string> => new Set(text);
  return group.commands.some(
    (child) =>
      child.name()[0] === word[0] &&
      Math.abs(child.name().length - word.length) <= 1 &&
      letters(child.name()).symmetricDifference(letters(word)).size <= 2,
  );
}

/**
 * Returns what to try in place of an unknown command of the group, or undefined.
 * @param typed The words of the command line, beginning with those of the group.
 */
export async function hintFor(
  group: Command,
  typed: readonly string[],
  find: Find,
): Promise<string | undefined> {
  return (await markedHint(group, typed, find))?.replace(/`([^`]+)`/g, 'skein $1');
}
