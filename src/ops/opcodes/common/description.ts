import { limits } from '../../../config/limits.ts';
import { nullable, type Param, text } from '../../params.ts';

/** The opcode parameter for the free-text description of an instance. */
export const description: Param<string | null> = nullable({
  ...text,
  expected: `a text of at most ${limits.text_chars} characters`,
  read: (value: unknown) =>
    typeof value === 'string' && value.length <= limits.text_chars ? value : undefined,
});
