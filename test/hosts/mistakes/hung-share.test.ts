/**
 * The shared directory hangs on one host. This has its own file, because storage timeouts do not shrink with
 * the lease.
 */
import type { ChildProcess } from 'node:child_process';
import { waitUntil } from '../../cluster/support.ts';
import { testMistakes } from './support/run.ts';
import { faulty } from './support/scene.ts';

let server: ChildProcess;

testMistakes([
  {
    name: 'the share hangs',
    async prepare({ lab, enter, start, sh }) {
      const shared = `${lab.dir}/shared`;
      server = start([...enter(faulty), 'bindfs', '-f', '-o', 'nonempty', shared, shared]);
      await waitUntil(
        async () => (await sh('cat /proc/mounts')).includes(`${shared} fuse`),
        'bindfs to mount',
      );
    },
    make: () => server.kill('SIGSTOP'),
    repair: () => server.kill('SIGCONT'),
    cause: /shared.*not answer/,
    fate: 'stays down',
  },
]);
