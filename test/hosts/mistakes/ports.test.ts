/** Tests how the cluster detects and handles a host whose firewall blocks one of the cluster's ports. */
import { blockPort } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the agent port 1820 is blocked',
    ...blockPort('1820'),
    cause: /cannot reach TCP port 1820 of n2/,
    fate: 'restarts',
  },
  {
    name: 'the keeper port 1821 is blocked',
    ...blockPort('1821'),
    cause: /cannot reach TCP port 1821 of n2/,
    fate: 'restarts',
  },
  {
    name: 'the migration ports are blocked',
    ...blockPort('8102-8229'),
    cause: /cannot reach TCP port 8102 of n2/,
    fate: 'restarts',
  },
]);
