import { testMirrorSpace } from './mirror-space/cases.ts';
import { useQemu10 } from './qemu10.ts';

testMirrorSpace(useQemu10());
