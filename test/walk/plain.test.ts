import { testWalk } from './as-test.ts';

await testWalk('plain', 120);
