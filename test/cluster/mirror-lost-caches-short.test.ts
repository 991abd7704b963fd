/** The rounds of mirror-lost-caches.test.ts that every CI run includes. */
import { useQemu10 } from '../hosts/qemu10.ts';
import { testLostCaches } from './lost-caches/as-test.ts';

testLostCaches({ skip: useQemu10(), only: ['secondary', 'after-migration'] });
