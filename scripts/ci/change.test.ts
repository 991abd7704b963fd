import assert from 'node:assert/strict';
import { test } from 'node:test';
import { needsPrograms } from '../../src/drivers/testing/needs.ts';
import { changedPaths } from './change.ts';
import { checkoutFor } from './testing/fixtures.ts';

test('the change is counted from the merge base, or over the last 20 commits of main', {
  skip: await needsPrograms('git'),
}, (t) => {
  const { root, write, git } = checkoutFor(t);
  const commit = (path: string): void => {
    write(path);
    git('add', path);
    git('commit', '-qm', path);
  };
  assert.deepEqual(changedPaths(root), []);
  git('init', '-qb', 'main');
  const names = Array.from({ length: 23 }, (_, index) => `file${10 + index}`);
  for (const name of names.slice(0, 3)) commit(name);
  assert.deepEqual(changedPaths(root), names.slice(1, 3));
  for (const name of names.slice(3)) commit(name);
  assert.deepEqual(changedPaths(root), names.slice(-20));
  git('checkout', '-qb', 'feature');
  commit('new');
  write('file10', 'not committed');
  assert.deepEqual(changedPaths(root), ['file10', 'new']);
});
