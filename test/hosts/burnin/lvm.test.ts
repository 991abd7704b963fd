import { test } from 'node:test';
import { whyNoUmlHosts } from '../support/uml-hosts.ts';
import { passOnUmlHosts } from './support/uml.ts';

const skip = await whyNoUmlHosts();

test('a burn-in passes on logical volumes and leaves nothing', { skip }, (t) => passOnUmlHosts(t, 'plain'));
