import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LiveNode } from '../types.ts';
import { mainLocalTemplate, spaceFor } from './pool-space.ts';

test("a node's disk figure is that of the template's pool", () => {
  const files = { total_disk_mib: 100, free_disk_mib: 90 } as LiveNode;
  const both = { ...files, volume_group: { total_disk_mib: 20, free_disk_mib: 8 } };
  const free = (report: LiveNode, template: string) => spaceFor(report, template)?.free_disk_mib;
  assert.deepEqual([free(both, 'plain'), free(both, 'file'), free(both, 'mirror')], [8, 90, 90]);
  assert.equal(free(files, 'plain'), undefined);
  assert.equal(mainLocalTemplate({ enabled_disk_templates: ['sharedfile', 'plain', 'file'] }), 'plain');
});
