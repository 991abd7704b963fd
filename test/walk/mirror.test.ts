import { testWalk } from './as-test.ts';

await testWalk('mirror', 120);
