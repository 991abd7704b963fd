/** Tests how the cluster detects and handles mistakes on the host of a guest's secondary replica. */
import { blockPort, emptyDirectory } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the mirror port 1822 is blocked',
    mirrored: true,
    ...blockPort('1822'),
    cause: /cannot reach TCP port 1822 of n2/,
    fate: 'restarts',
  },
  {
    name: 'the replica is removed from its directory',
    mirrored: true,
    make: 'mkdir -p "$LAB/file/.trash"; mv "$LAB"/file/* "$LAB/file/.trash"',
    repair: 'mv "$LAB"/file/.trash/* "$LAB/file"',
    cause: /The resync to n2 fails: the replica is missing/,
    fate: 'stays down',
  },
  {
    name: 'the file storage is not mounted',
    mirrored: true,
    ...emptyDirectory('$LAB/file'),
    cause: /The resync to n2 fails: the replica is missing/,
    fate: 'stays down',
  },
]);
