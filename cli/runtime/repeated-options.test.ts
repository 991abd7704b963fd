import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { collect } from '../options/collect.ts';
import { warnOfRepeatedOptions } from './repeated-options.ts';

test('an option whose earlier value is dropped gets one warning', () => {
  const command = new Command()
    .option('-B, --backend <x>')
    .option('-t <x>')
    .option('--disk <x>', '', collect);
  const said = [];
  warnOfRepeatedOptions(command, { err: (text) => said.push(text) });
  command.parse('-B a --backend b -B c -t x -t x --disk 0 --disk 1'.split(' '), { from: 'user' });
  assert.deepEqual(said, ['WARNING: --backend is given more than once, and only its last value is used\n']);
});
