/** Boots a lab host with a wrong date. Its monotonic clocks, and this machine's own clock, stay correct. */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { labPowerOn } from '../../../cli/lab/faults.ts';
import { installed } from '../../cluster/installation.ts';
import type { Lab } from '../../cluster/support.ts';

const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');

export const whyNoShiftedClock = (): string | false =>
  !library && 'needs libfaketime: apt-get install libfaketime';

export function powerOnWithClock(lab: Lab, node: string, offset_days: number): Promise<void> {
  if (offset_days === 0) return labPowerOn(lab, node);
  assert.equal(whyNoShiftedClock(), false);
  return labPowerOn(lab, node, [
    '/usr/bin/env',
    `LD_PRELOAD=${library}`,
    `FAKETIME=${offset_days > 0 ? '+' : ''}${offset_days}d`,
    'FAKETIME_DONT_FAKE_MONOTONIC=1',
    'FAKETIME_FORCE_MONOTONIC_FIX=0',
    'NO_FAKE_STAT=1',
    installed('skeind'),
  ]);
}
