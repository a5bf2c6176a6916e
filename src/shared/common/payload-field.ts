import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';

const NO_PAYLOAD = Buffer.alloc(0);
let writer = new BinaryWriter();

/**
 * Returns an encoder for the field `field` of a protobuf message, whose value has its payload in the field `payloadField`. The last of
 * the returned parts is the payload itself. The generated code would copy it three times.
 */
export function payloadField<T extends { readonly payload: Uint8Array }>(
  type: { encode(message: T, writer: BinaryWriter): BinaryWriter },
  numbers: { readonly field: number; readonly payloadField: number },
): (value: T) => Uint8Array[] {
  return (value) => {
    const { payload } = value;
    try {
      type.encode({ ...value, payload: NO_PAYLOAD }, writer);
    } catch (error) {
      writer = new BinaryWriter();
      throw error;
    }
    const others = writer.tag(numbers.payloadField, WireType.LengthDelimited).uint32(payload.length).finish();
    writer.tag(numbers.field, WireType.LengthDelimited).uint32(others.length + payload.length);
    return [writer.finish(), others, payload];
  };
}

/** Returns the parts of a message of a transfer, whose `data` is the field `field`. The last part is `data` itself. */
export function dataParts<T extends { readonly data: Uint8Array }>(
  type: { encode(message: T): BinaryWriter },
  field: number,
  message: T,
): Uint8Array[] {
  const { data } = message;
  const others = type.encode({ ...message, data: NO_PAYLOAD });
  return [others.tag(field, WireType.LengthDelimited).uint32(data.length).finish(), data];
}
