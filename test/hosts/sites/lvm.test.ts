import { test } from 'node:test';
import { whyNoUmlHosts } from '../support/uml-hosts.ts';
import { switchBetweenUmlSites } from '../support/uml-sites.ts';

test('a guest on LVM switches to the other site and returns', { skip: await whyNoUmlHosts() }, (t) =>
  switchBetweenUmlSites(t, 'plain'),
);
