import { testLostCaches } from './lost-caches/as-test.ts';

testLostCaches();
