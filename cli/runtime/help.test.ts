import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { addExamples } from './examples.ts';
import { help_layout } from './help.ts';

function helpOf(program_name: string): string {
  const program = new Command(program_name).configureHelp(help_layout);
  program.configureOutput({ getOutHelpWidth: () => 60 });
  return addExamples(program.command('add'), 'skein add --size 1g', {
    note: 'With everything',
    line: "skein add --size 1g --a-very-long-option-name 'two words' --size 2g",
  })
    .option('--submit', 'do not wait')
    .option('--a-very-long-option-name <value>', 'is described below')
    .requiredOption('--size <size>', 'disk size')
    .helpInformation();
}

test('help lists required options first and examples last, within the width', () => {
  assert.equal(
    helpOf('skein'),
    `Usage: skein add [options]

Required options:
  --size <size>                 disk size

Options:
  --a-very-long-option-name <value>
                                is described below
  -h, --help                    display help for command

Job options:
  --submit                      do not wait

Examples:
  skein add --size 1g
  # With everything
  skein add --size 1g \\
    --a-very-long-option-name 'two words' --size 2g
`,
  );
});

test('the gnt-* programs show no examples of skein', () => {
  assert.doesNotMatch(helpOf('gnt-instance'), /Examples|skein/);
});
