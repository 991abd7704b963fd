import { useQemu10 } from '../hosts/qemu10.ts';
import { testLostCaches } from './lost-caches/as-test.ts';

testLostCaches({ skip: useQemu10() });
