/**
 * Manual pages, generated from the same definitions as `--help`: one for `skein`, one for each command group.
 */
import type { Command } from 'commander';
import { converterProgram } from '../../cli/ovf/converter.ts';
import { examplesOf } from '../../cli/runtime/examples.ts';
import { version } from '../../src/node/base/host/version.ts';
import { parameters, subcommands, wholeProgram } from '../docs/commands.ts';

/** Escapes text so that roff prints it literally. */
function text(plain: string): string {
  return plain
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^[.']/gm, '\\&$&')
    .replace(
      /[^\n -~]/gu,
      (char) => `\\[u${char.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}]`,
    );
}

const item = (term: string, description: string): string =>
  `.TP\n\\fB${text(term)}\\fR\n${text(description)}`;

function page(name: string, section: number, summary: string, body: readonly string[]): string {
  const title = `.TH ${name.toUpperCase()} ${section} "" "Skein ${version}" "Skein manual"`;
  return `${[title, '.nh', '.ad l', '.SH NAME', `${name} \\- ${text(summary)}`, ...body].join('\n')}\n`;
}

function parameterItems(command: Command): readonly string[] {
  return parameters(command).map(([term, description]) => item(term, description));
}

/** A subsection for the command, or for each command below it. */
function commandSections(command: Command): readonly string[] {
  const below = subcommands(command).flatMap(commandSections);
  const own = parameterItems(command);
  if (below.length > 0 && own.length === 0) return below;
  return [
    `.SS ${text(command.createHelp().commandUsage(command))}`,
    text(command.description()),
    ...own,
    ...examplesOf(command).map(({ line }) => `.PP\nExample: ${text(line)}`),
    ...below,
  ];
}

/** @param help the output of `skeind --help`. */
function daemonPage(help: string): string {
  const [usage = '', description = '', options = ''] = help.split('\n\n');
  const items = options
    .replace(/\n {3,}/g, ' ')
    .split('\n')
    .flatMap((line) => {
      const [, term, meaning] = /^ {2}(\S.*?) {2,}(.*)$/.exec(line) ?? [];
      return term && meaning ? [item(term, meaning)] : [];
    });
  return page('skeind', 8, 'keeper and agent of a Skein host', [
    '.SH SYNOPSIS',
    text(usage.replace('Usage: ', '')),
    '.SH DESCRIPTION',
    text(description),
    '.SH OPTIONS',
    ...items,
    '.SH FILES',
    item('/etc/skein/skeind.conf', 'options and environment variables for the service'),
    '.SH SEE ALSO',
    '.BR skein (1)',
  ]);
}

function converterPage(): string {
  const program = converterProgram();
  return page('ovfconverter', 1, program.description(), [
    '.SH SYNOPSIS',
    text('ovfconverter import|export file [options]'),
    '.SH OPTIONS',
    ...parameterItems(program),
    '.SH SEE ALSO',
    '.BR skein-backup (1),',
    '/usr/share/doc/skein/guide/export.md',
  ]);
}

/** The pages by their path below /usr/share/man. */
export async function manPages(daemon_help: string): Promise<ReadonlyMap<string, string>> {
  const program = (await wholeProgram()).version(version, '--version', 'print the version');
  const groups = subcommands(program);
  const main = page('skein', 1, 'manage a cluster of virtual machines', [
    '.SH SYNOPSIS',
    text('skein [options] command ...'),
    '.SH DESCRIPTION',
    text(program.description()),
    '.SH OPTIONS',
    ...parameterItems(program),
    '.SH COMMANDS',
    ...groups.map((group) => item(`skein-${group.name()}(1)`, group.description())),
    '.SH SEE ALSO',
    '.BR skeind (8),',
    '/usr/share/doc/skein/guide/install.md',
  ]);
  const pages = new Map([
    ['man1/skein.1', main],
    ['man1/ovfconverter.1', converterPage()],
    ['man8/skeind.8', daemonPage(daemon_help)],
  ]);
  for (const group of groups) {
    const name = `skein-${group.name()}`;
    const body = ['.SH COMMANDS', ...commandSections(group), '.SH SEE ALSO', '.BR skein (1)'];
    pages.set(`man1/${name}.1`, page(name, 1, group.description(), body));
  }
  return pages;
}
