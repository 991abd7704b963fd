/** Builds the JSON Schemas of request bodies from the parameter tables of the opcodes. Pure. */
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../ops/params.ts';

type Properties = Readonly<Record<string, object>>;

/** Returns the schema of an object that allows no other properties than these. */
export function objectOf(properties: Properties, required: readonly string[] = []) {
  return { type: 'object', properties, required, additionalProperties: false };
}

/**
 * Returns the schema of the body that `fillOpcode` accepts for an opcode.
 * @param fixed The parameters that come from the URL, and so are not in the body.
 * @param renamed Maps alternative names in the body to the opcode's parameter names.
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
    // Allow any string, because clients may use the alias `drbd` for a disk template.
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
