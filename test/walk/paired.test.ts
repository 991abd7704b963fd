import { testWalk } from './as-test.ts';

await testWalk('paired', 120);
