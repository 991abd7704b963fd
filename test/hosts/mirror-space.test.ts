import { findProgram } from '../../src/drivers/process/program-path.ts';
import { testMirrorSpace } from './mirror-space/cases.ts';

testMirrorSpace((await findProgram('qemu-system-x86_64')) === null && 'needs QEMU');
