import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deviceSettings } from './lvm-command.ts';

test("the host's own filter stays in force behind the rules for DRBD", () => {
  const expected = (rest: string) =>
    `devices { scan_lvs=0 global_filter=["r|^/dev/drbd|","r|^/dev/block/147:|"${rest}] }`;
  assert.equal(deviceSettings('global_filter="a|.*|"\n'), expected(''));
  assert.equal(deviceSettings('global_filter=["r|/dev/sdb|","a/.*/"]\n'), expected(',"r|/dev/sdb|"'));
  assert.equal(
    deviceSettings('global_filter=["a|^/dev/md[01]\\"|","r|.*|"]\n'),
    expected(',"a|^/dev/md[01]\\"|","r|.*|"'),
  );
});
