import type { X509Certificate } from "node:crypto";

/** The tag of a certificate's extensions, and the OID 2.5.29.14. Source: RFC 5280, 4.1 and 4.2.1.2. */
const EXTENSIONS_TAG = 0xa3;
const SUBJECT_KEY_IDENTIFIER = "551d0e";

const OCTET_STRING_TAG = 0x04;

interface DerValue {
  readonly tag: number;
  readonly content: Buffer;
}

/**
 * Reads the subject key identifier, which Node does not expose. The X.509 library would add 25 MiB to the main thread.
 * @returns hexadecimal digits; `undefined` if the identifier is missing or is not in DER
 */
export function keyIdentifierOf({ raw }: X509Certificate): string | undefined {
  try {
    const [certificate] = valuesIn({ content: raw });
    const [signed] = valuesIn(certificate);
    const [extensions] = valuesIn(valuesIn(signed).find(({ tag }) => tag === EXTENSIONS_TAG));
    const extension = valuesIn(extensions)
      .map(valuesIn)
      .find(([oid]) => oid?.content.toString("hex") === SUBJECT_KEY_IDENTIFIER);
    const wrapper = extension?.at(-1);
    const [identifier] = valuesIn(wrapper);
    return wrapper?.tag === OCTET_STRING_TAG && identifier?.tag === OCTET_STRING_TAG
      ? identifier.content.toString("hex")
      : undefined;
  } catch {
    return undefined;
  }
}

/** @throws RangeError for a truncated or indefinite length */
function valuesIn(parent: Pick<DerValue, "content"> | undefined): DerValue[] {
  const values: DerValue[] = [];
  for (let rest = parent?.content; rest?.length;) {
    const first = rest.readUInt8(1);
    const start = first < 0x80 ? 2 : 2 + first - 0x80;
    const end = start + (first < 0x80 ? first : rest.readUIntBE(2, start - 2));
    values.push({ tag: rest.readUInt8(0), content: rest.subarray(start, end) });
    rest = rest.subarray(end);
  }
  return values;
}
