/**
 * Tests how the cluster detects and handles a host that lacks a file or an account that the configuration
 * names.
 */
import { emptyDirectory } from './support/mistake.ts';
import { testMistakes } from './support/run.ts';

testMistakes([
  {
    name: 'the ISO is missing',
    prepare: 'mkdir "$LAB/iso"; truncate -s 1M "$LAB/iso/setup.iso"',
    guest: '-H cdrom_image_path=$LAB/iso/setup.iso',
    ...emptyDirectory('$LAB/iso'),
    cause: /setup\.iso/,
    fate: 'stays down',
  },
  {
    name: 'the account of security_domain is missing',
    guest: '-H security_model=user,security_domain=games',
    make: 'grep -v ^games: /etc/passwd > "$LAB/passwd"; mount --bind "$LAB/passwd" /etc/passwd',
    repair: 'umount --lazy /etc/passwd',
    cause: /security_domain="games": no such user/,
    fate: 'stays down',
  },
  {
    name: 'the backup target is not mounted',
    async prepare({ sh, skein }) {
      await sh('mkdir "$LAB/nas"');
      await skein('backup target add nas $LAB/nas --shared');
    },
    ...emptyDirectory('$LAB/nas'),
    cause: /backup target nas: .* is not mounted/,
    fate: 'restarts',
  },
]);
