/** Tests how the cluster detects and handles a shared directory that is mounted wrongly on one host. */
import { emptyDirectory } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the share is not mounted',
    ...emptyDirectory('$LAB/shared'),
    cause: /not shared with|is missing: \S+\/shared/,
    fate: 'stays down',
  },
  {
    name: 'the share is read-only',
    make: 'mount --bind -o ro "$LAB/shared" "$LAB/shared"',
    repair: 'umount --lazy "$LAB/shared"',
    cause: /shared.*(read-only|EROFS)/,
    fate: 'stays down',
  },
]);
