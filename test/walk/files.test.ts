import { testWalk } from './as-test.ts';

// Runs the random walk on file storage. This file runs in parallel with another, so it leaves out the busy
// outage, which has a time limit and runs alone.
await testWalk('files', 160, '^(?!busy-outage)');
