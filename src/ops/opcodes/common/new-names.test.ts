import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulateCluster } from '../../../placement/formats/simulated-cluster.ts';
import { parseTextCluster } from '../../../placement/formats/text-format.ts';
import { formatTextCluster } from '../../../placement/formats/text-format-write.ts';
import { groupAdd } from '../group/group-add.ts';
import { groupRename } from '../group/group-rename.ts';
import { readDisk, readNic } from '../instance/instance-spec.ts';

const naming = [
  (name: string) => groupAdd.parse({ OP_ID: groupAdd.id, group_name: name }),
  (name: string) => groupRename.parse({ OP_ID: groupRename.id, group_name: 'old|name', new_name: name }),
  (name: string) => readDisk({ size: 1, name }, 0),
  (name: string) => readNic({ name }, 0),
];

test('groups, disks and NICs have one rule for new names', () => {
  for (const give of naming) {
    for (const name of ['a|b', 'a,b', 'a\nb', 'a\u001b[31m', 'a\u009b', ' a', 'a ', 'b\ufffdro', 'a\u202e'])
      assert.throws(() => give(name), /is not a valid name/, JSON.stringify(name));
    for (const name of ['rack 1', 'büro', 'a/b:c', '東京']) give(name);
  }
});

test('a stored name that breaks the rule does not break the text format', () => {
  const cluster = simulateCluster(['p,2,1000,1000,4']);
  const groups = cluster.groups.map((group) => ({ ...group, name: 'a|b\nc' }));
  assert.equal(parseTextCluster(formatTextCluster({ ...cluster, groups })).groups[0]?.name, 'a?b?c');
});
