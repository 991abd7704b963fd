import assert from 'node:assert/strict';
import test from 'node:test';
import { awaitLink } from './await-link.ts';

test('a link that comes is waited for, one that does not only for a while, that to this host never', async () => {
  let timer = (): void => undefined;
  const listeners = new Set<(member: number, up: boolean) => void>();
  const dialled: number[] = [];
  const here = {
    file: { member: 1 },
    mesh: {
      isUp: (member: number) => member === 2,
      relayTo: () => null,
      connect: (member: number) => void dialled.push(member),
      onPeer: (listener: (member: number, up: boolean) => void) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    },
    env: {
      after: (_ms: number, fn: () => void) => {
        timer = fn;
        return () => {
          timer = () => undefined;
        };
      },
    },
  };
  const tell = (member: number, up: boolean) => {
    for (const listener of [...listeners]) listener(member, up);
  };
  await awaitLink(here, 1);
  await awaitLink(here, 2);
  assert.equal(listeners.size, 0);

  let settled = 0;
  const first = awaitLink(here, 3).then(() => (settled += 1));
  tell(4, true);
  tell(3, false);
  await new Promise(setImmediate);
  assert.equal(settled, 0);
  tell(3, true);
  await first;

  const second = awaitLink(here, 3).then(() => (settled += 1));
  timer();
  await second;
  assert.deepEqual([settled, listeners.size], [2, 0]);
  assert.deepEqual(dialled, [3, 3]);
});
