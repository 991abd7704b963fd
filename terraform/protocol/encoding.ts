/** Converts values and schemas to and from the wire format of Terraform's plugin protocol. */

import { addExtension, Packr } from 'msgpackr';
import { type Attribute, type Attributes, mapValues, type Values } from '../model/attributes.ts';
import { list_nesting, type WireValue } from './messages.ts';

// MessagePack extension 0 is an unknown value, which msgpackr maps to undefined. Extension 12 is an unknown
// value with hints, such as a prefix.
addExtension({ type: 12, unpack: () => undefined });
const packr = new Packr({ useRecords: false, variableMapSize: true, int64AsType: 'number' });

export const decode = ({ msgpack }: WireValue): Values | null => packr.unpack(msgpack);
export const encode = (values: Values | null): WireValue => ({ msgpack: packr.pack(values) });

function typeOf({ type, fields }: Attribute): unknown {
  if (fields) return ['list', ['object', mapValues(fields, typeOf)]];
  return ['list', 'set', 'map'].includes(type) ? [type, 'string'] : type;
}

/**
 * Returns whether an attribute is a Terraform block. A block cannot be computed, so a data source has a list
 * of objects instead.
 */
const isBlock = ([, { fields, output }]: [string, Attribute]): boolean => fields !== undefined && !output;

function attributeOf([name, attribute]: [string, Attribute], is_planned: boolean): object {
  const { about, required, output, sensitive } = attribute;
  return {
    name,
    type: JSON.stringify(typeOf(attribute)),
    description: about,
    required,
    optional: !required && !output,
    // Any attribute that is left out may keep the value of an imported object.
    computed: is_planned && !required,
    sensitive,
  };
}

export function schemaOf(
  attributes: Attributes,
  description: string,
  is_planned = true,
): { readonly block: object } {
  const entries = Object.entries(attributes);
  const blocks = entries
    .filter(isBlock)
    .map(([name, { fields, about }]) => ({ name, nesting: list_nesting, ...schemaOf(fields!, about) }));
  const plain = entries.filter((entry) => !isBlock(entry));
  return { block: { description, blocks, attributes: plain.map((entry) => attributeOf(entry, is_planned)) } };
}
