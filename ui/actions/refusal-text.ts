/** Words an error from the API for a form. It is apart from refusal.ts, which is in the first load. Pure. */

import { fieldsOf, infoOf, max_field_chars } from '../../src/errors/error-info.ts';
import { withoutClientWording, withoutDevice } from '../../src/errors/released-messages.ts';
import { withControlNames } from './control-names.ts';
import type { Refusal } from './refusal.ts';

/** Leaves a name at the beginning as it is, such as `n1`. */
export const capitalized = (text: string): string =>
  text.replace(/^[a-z]+(?= |$)/, (word) => word.charAt(0).toUpperCase() + word.slice(1));

const asSentence = (text: string): string => capitalized(text).replace(/(?<![.?])$/, '.');

export function refusalOf(error: { readonly message: string }): Refusal {
  const text = withControlNames(withoutClientWording(error.message));
  const { expected, problem } = fieldsOf(error, 'invalid-parameter') ?? {};
  const brief = expected === undefined ? problem : `Enter ${expected}`;
  // A field of the maximum length has been cut off, but the message has not.
  const is_whole = brief !== undefined && brief.length < max_field_chars;
  return { info: infoOf(error), text, field_text: asSentence(is_whole ? brief : withoutDevice(text)) };
}
