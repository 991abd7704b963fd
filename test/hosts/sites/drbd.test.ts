import { test } from 'node:test';
import { whyNoDrbd } from '../support/drbd-cluster.ts';
import { switchBetweenUmlSites } from '../support/uml-sites.ts';

test('a guest on DRBD switches to the other site and returns', { skip: await whyNoDrbd() }, (t) =>
  switchBetweenUmlSites(t, 'drbd'),
);
