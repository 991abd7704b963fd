import { testPart } from '../testing/scenario-parts.ts';

testPart(import.meta.filename);
