import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deliveryLines } from './alert-lines.ts';

test('the status of an alert target says "delivered" only if no alert is pending', () => {
  const said = (pending: number, sent_at: number | null) =>
    deliveryLines({ targets: [{ name: 'hook', pending, sent_at, failure: null }] } as never)[1]!;
  assert.match(said(0, null), /not tried yet$/);
  assert.match(said(2, null), /not delivered yet$/);
  assert.match(said(2, 1), /not delivered yet$/);
  assert.match(said(0, 1), /last alert delivered$/);
});
