/** JSON Schemas of requests' bodies, from the tables that opcodes read their parameters by. Pure. */
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../ops/params.ts';

type Properties = Readonly<Record<string, object>>;

/** An object with nothing but these. */
export function objectOf(properties: Properties, required: readonly string[] = []) {
  return { type: 'object', properties, required, additionalProperties: false };
}

/**
 * What `fillOpcode` takes as a body.
 * @param fixed parameters that the address says
 * @param renamed further names, each with the opcode's
 */
export function bodyOf(
  opcode: string,
  fixed: readonly string[],
  renamed: Readonly<Record<string, string>> = {},
) {
  const properties: Record<string, object> = {};
  const needed: string[] = [];
  for (const [name, { schema, expected, required, fallback = null }] of Object.entries(
    paramsOf(opcodes.get(opcode)!),
  )) {
    if (name === 'reason' || fixed.includes(name)) continue;
    const others = Object.keys(renamed).filter((other) => renamed[other] === name);
    // Clients have a word of their own for one template (field-sets.ts).
    const shape = name.includes('disk_template')
      ? { type: [name.endsWith('s') ? 'array' : 'string', 'null'] }
      : schema;
    for (const each of [name, ...others])
      properties[each] = {
        ...shape,
        description: expected,
        ...(fallback === null ? {} : { default: fallback }),
      };
    if (required && others.length === 0) needed.push(name);
  }
  return objectOf(properties, needed);
}
