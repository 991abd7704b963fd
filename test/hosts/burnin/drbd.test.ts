import { test } from 'node:test';
import { whyNoDrbd } from '../support/drbd-cluster.ts';
import { passOnUmlHosts } from './support/uml.ts';

const skip = await whyNoDrbd();

test('a burn-in passes on DRBD and leaves nothing', { skip }, (t) => passOnUmlHosts(t, 'drbd'));
