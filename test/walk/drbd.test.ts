import { testWalk } from './as-test.ts';

await testWalk('drbd', 150);
