import assert from 'node:assert/strict';
import test from 'node:test';
import { cpuMaskProblem, parseCpuList, parseCpuMask, showCpuList } from './cpu-mask.ts';

// The first three are the examples of Ganeti's ParseCpuMask and ParseMultiCpuMask.
const masks: readonly (readonly [string, ReturnType<typeof parseCpuMask>])[] = [
  ['0-2,5', [[0, 1, 2, 5]]],
  ['0-2,5:all:1,5,6:2', [[0, 1, 2, 5], 'all', [1, 5, 6], [2]]],
  ['all', ['all']],
  ['5,1-2,2', [[1, 2, 5]]],
  [' 1, 3 - 4', [[1, 3, 4]]],
  ['8191', [[8191]]],
  ...['', '1:', ':1', '1,', '1-2-3', '2-1', '-1', 'a', '1.5', '0x1', 'ALL', '8192', '0-99999999999'].map(
    (mask) => [mask, null] as const,
  ),
];
for (const [mask, expected] of masks)
  test(`cpu_mask ${JSON.stringify(mask)} is ${JSON.stringify(expected)}`, () =>
    assert.deepEqual(parseCpuMask(mask), expected));

test('a list is written as the kernel writes it', () => {
  for (const text of ['0', '0-1', '0-3,5,7-8', '']) assert.equal(showCpuList(parseCpuList(text) ?? []), text);
});

test('a mask is for the whole guest, or for each of its virtual CPUs', () => {
  for (const mask of [undefined, null, '', 'all', '1-3', '0:1', 'all:1'])
    assert.equal(cpuMaskProblem(mask, 2), null);
  assert.match(cpuMaskProblem('0:1', 3) ?? '', /cpu_mask="0:1" has 2 entries: .* \(the instance has 3\)/);
  assert.match(cpuMaskProblem('0:1', 1) ?? '', /the instance has 1/);
  assert.match(cpuMaskProblem('0;1', 2) ?? '', /cpu_mask="0;1": expected all, CPUs such as 1,3-5, or/);
});
