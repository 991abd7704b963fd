import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { program_base64 } from '../../cli/burnin/guest/program.ts';
import { compileGuest } from '../../scripts/burnin-guest.ts';

const compiler = spawnSync('gcc', ['--version'], { encoding: 'utf8', timeout: 30_000 }).stdout ?? '';
const skip = !(process.arch === 'x64' && compiler.includes('Debian 12.')) && "needs Debian 12's gcc for x86";

test('the source of the burn-in guest compiles to exactly the program that is shipped', { skip }, () => {
  const shipped = Buffer.from(program_base64, 'base64');
  assert.ok(compileGuest().equals(shipped), 'The programs differ. Run: node scripts/burnin-guest.ts');
});
