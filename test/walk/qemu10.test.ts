import { testWalk } from './as-test.ts';

await testWalk('qemu10', 100);
