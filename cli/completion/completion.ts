/**
 * `skein completion bash|zsh|fish`: prints a completion script that is generated from the tree of commands.
 * The script contains the commands and options. It fetches the names of instances, nodes and other objects
 * when they are needed.
 */

import type { Command } from 'commander';
import { ganeti_nouns } from '../ganeti/nouns.ts';
import { addExamples } from '../runtime/examples.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import type { Terminal } from '../runtime/terminal.ts';
import { type CommandWords, commandTree } from './command-tree.ts';

/** The programs for which the script registers completion. */
const program_names = ['skein', ...ganeti_nouns.map((noun) => `gnt-${noun}`)];

/** Wraps the text in single quotes, in a way that works in all three shells. */
function quote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Returns a shell `case` branch for each command. The branch sets the command's subcommands, its options, the
 * kind of its argument, and the options that take values.
 */
function cases(tree: readonly CommandWords[]): string {
  return tree
    .map(({ path, subcommands, options, argument, values }) => {
      const pairs = values.map(({ option, kind }) => `${option}=${kind}`).join(' ');
      return `    ${quote(path)}) subs=${quote(subcommands.join(' '))}; opts=${quote(options.join(' '))}; kind=${quote(argument)}; vals=${quote(pairs)} ;;`;
    })
    .join('\n');
}

const first_lines = (shell: string): string =>
  `# ${shell} completion for skein, made by: skein completion ${shell}\n`;

/** Returns the script for bash. The script for zsh reuses it through bashcompinit. */
export function bashScript(tree: readonly CommandWords[]): string {
  return `${first_lines('bash')}
_skein_words() {
  case "$1" in
${cases(tree)}
    *) return 1 ;;
  esac
}

# Offers the lines of its input. They are never expanded, and they are quoted for the command line.
_skein_offer() {
  local name quoted
  while IFS= read -r name; do
    [[ -n "$name" ]] || continue
    printf -v quoted %q "$name"
    if [[ "$name" == "$cur"* || "$quoted" == "$cur"* ]]; then COMPREPLY+=("$quoted"); fi
  done
}

_skein_names() {
  case "$1" in
    '' | value) ;;
    file)
      # Bash quotes file names itself when it is told that they are file names.
      if compopt -o default 2>/dev/null; then return 0; fi
      _skein_offer <<< "$(compgen -f -- "$cur")" ;;
    *) _skein_offer <<< "$(skein "\${globals[@]}" __complete --all "$1" 2>/dev/null)" ;;
  esac
}

_skein() {
  # No variable is called "path": in zsh that is PATH.
  local cur="\${COMP_WORDS[COMP_CWORD]}" previous="" at="" subs opts kind vals word pair i
  local -a globals=()
  local program="\${COMP_WORDS[0]##*/}"
  COMPREPLY=()
  [[ "$program" == gnt-* ]] && at="$program"
  _skein_words "$at" || return 0
  local program_vals="$vals" program_opts="$opts"
  for ((i = 1; i < COMP_CWORD; i++)); do
    word="\${COMP_WORDS[i]}"
    if [[ "$previous" == --socket || "$program" != gnt-* && ( "$previous" == -N || "$previous" == --on ) ]]; then
      globals+=("$previous" "$word")
    elif [[ "$word" != -* && " $subs " == *" $word "* ]]; then
      at="\${at:+$at }$word"
      _skein_words "$at" || return 0
    fi
    previous="$word"
  done
  for pair in $vals $program_vals; do
    if [[ "\${pair%%=*}" == "$previous" ]]; then
      _skein_names "\${pair#*=}"
      return 0
    fi
  done
  if [[ "$cur" == -* ]]; then
    COMPREPLY=($(compgen -W "$opts $program_opts" -- "$cur"))
    return 0
  fi
  COMPREPLY=($(compgen -W "$subs" -- "$cur"))
  _skein_names "$kind"
}
complete -F _skein ${program_names.join(' ')}
`;
}

export function zshScript(tree: readonly CommandWords[]): string {
  return `#compdef ${program_names.join(' ')}\n${first_lines('zsh')}autoload -U +X bashcompinit && bashcompinit\n${bashScript(tree)}`;
}

export function fishScript(tree: readonly CommandWords[]): string {
  const lines = tree.map(({ path, subcommands, options, argument, values }) => {
    const pairs = values.map(({ option, kind }) => `${option}=${kind}`);
    const fields = [subcommands, options, [argument], pairs].map((words) => words.join(' '));
    return `    case ${quote(path)}\n      printf '%s\\n' ${fields.map(quote).join(' ')}`;
  });
  return `${first_lines('fish')}
function __skein_words
  switch "$argv[1]"
${lines.join('\n')}
    case '*'
      return 1
  end
end

function __skein_names
  switch "$argv[1]"
    case '' value
    case file
      __fish_complete_path (commandline -ct)
    case '*'
      skein $argv[2..-1] __complete --all $argv[1] 2>/dev/null
  end
end

function __skein_complete
  set -l words (commandline -opc)
  set -l path
  set -l previous ''
  set -l globals
  set -l called (string split / -- $words[1])[-1]
  string match -q 'gnt-*' -- $called; and set path $called
  set -l known (__skein_words "$path"); or return
  set -l program $known
  for word in $words[2..-1]
    if contains -- "$previous" --socket -N --on
      set -a globals $previous $word
    else if not string match -q -- '-*' $word; and contains -- $word (string split ' ' -- $known[1])
      set -a path $word
      set known (__skein_words "$path"); or return
    end
    set previous $word
  end
  for pair in (string split -n ' ' -- "$known[4] $program[4]")
    set -l parts (string split -m 1 '=' -- $pair)
    if test "$parts[1]" = "$previous"
      __skein_names $parts[2] $globals
      return
    end
  end
  if string match -q -- '-*' (commandline -ct)
    string split -n ' ' -- "$known[2] $program[2]"
    return
  end
  string split -n ' ' -- $known[1]
  __skein_names "$known[3]" $globals
end

${program_names.map((name) => `complete -c ${name} -f -a '(__skein_complete)'`).join('\n')}
`;
}

/**
 * Returns the function that registers `skein completion`.
 * @param allPrograms builds the commands to complete. It is passed in rather than imported, because the
 * programs that it builds include this command
 */
export const registerWith =
  (allPrograms: (terminal: Terminal) => Promise<readonly Command[]>): Register =>
  (program, wrap) => {
    addExamples(
      program.command('completion'),
      { note: 'Install completion for bash', line: 'skein completion bash > /etc/bash_completion.d/skein' },
      { note: 'Load completion into the current fish shell', line: 'skein completion fish | source' },
    )
      .description('print a completion script for bash, zsh or fish')
      .argument('<shell>', 'bash, zsh or fish')
      .action(
        wrap(async (session, shell: string) => {
          const tree = commandTree(await allPrograms(session.terminal));
          if (shell === 'bash') session.terminal.out(bashScript(tree));
          else if (shell === 'zsh') session.terminal.out(zshScript(tree));
          else if (shell === 'fish') session.terminal.out(fishScript(tree));
          else throw usageError(`unsupported shell "${shell}"`, 'skein completion bash, zsh or fish');
        }),
      );
  };
