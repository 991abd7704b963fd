import { testWalk } from './as-test.ts';

await testWalk('rbd', 120);
