/**
 * Tests how the cluster detects a host that has mounted a copy of a share, with all the expected files,
 * instead of the share itself.
 */
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the backup target is a copy',
    async prepare({ sh, skein }) {
      await sh('mkdir "$LAB/nas"');
      await skein('backup target add nas $LAB/nas --shared');
      await skein('backup schedule add nightly --target nas --at 02:30 --tags production');
      await sh('cp -a "$LAB/nas" "$LAB/copy"');
    },
    make: 'mount --bind "$LAB/copy" "$LAB/nas"',
    repair: 'umount --lazy "$LAB/nas"',
    cause: /nas is not shared with/,
    fate: 'restarts',
  },
]);
