/** Tests how the cluster detects and handles a host on which one of Skein's own directories is full. */
import { testMistakes } from './support/run.ts';

const mountSmall = (dir: string) => `mount --mkdir -t tmpfs -o size=16m small "$LAB/n2/${dir}"`;

/** `mountpoint` makes sure that this machine's own disk is never filled. */
const fill = (dir: string) => ({
  make: `cd "$LAB/n2/${dir}"; mountpoint -q .; ! cat /dev/zero > filler`,
  repair: `rm "$LAB/n2/${dir}/filler"`,
});

testMistakes([
  {
    name: 'the data directory is full',
    ...fill('data'),
    cause: /free for its data directory/,
    fate: 'restarts',
  },
  {
    name: 'the log directory is full',
    prepare: mountSmall('log'),
    ...fill('log'),
    cause: /free for its log directory/,
    fate: 'restarts',
  },
  {
    name: 'the scratch directory is full',
    prepare: mountSmall('data/scratch'),
    ...fill('data/scratch'),
    cause: /free for its scratch directory/,
    fate: 'restarts',
  },
]);
