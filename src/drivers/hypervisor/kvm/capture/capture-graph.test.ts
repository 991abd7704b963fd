import assert from 'node:assert/strict';
import { test } from 'node:test';
import { removeExports } from './capture-graph.ts';

test('an export is deleted only when the previous one is gone', async () => {
  let open = ['capture-a', 'tpm', 'capture-b'];
  let closing: string[] = [];
  async function execute(command: string, args: { id: string }) {
    if (command === 'block-export-del') return assert.equal(closing.push(args.id), 1);
    const listed = open.map((id) => ({ id, 'shutting-down': closing.includes(id) }));
    [open, closing] = [open.filter((id) => !closing.includes(id)), []];
    return listed;
  }
  await removeExports({ execute });
  assert.deepEqual(open, ['tpm']);
});
