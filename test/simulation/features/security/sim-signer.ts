import { sign, X509Certificate } from "node:crypto";
import type { Signer, SignerRequest } from "../../../../src/apps/control-plane/identity/signer.ts";

interface Content {
  /** The subject, in the format of `X509Certificate.subject`. */
  readonly subject: string;
  readonly publicKey: Buffer;
  readonly timesMs: readonly number[];
  /** The SPIFFE ID. Only leaf certificates have one. */
  readonly id?: string;
}

const TAG = { integer: 2, bits: 3, octets: 4, oid: 6, text: 12, time: 24, sequence: 48, set: 49 };
const CONTEXT_TAG = { version: 0xa0, extensions: 0xa3, uri: 0x86 };
const ATTRIBUTES: Readonly<Record<string, string>> = { CN: "550403", OU: "55040b" };
const OID = { ecdsaWithSha256: "2a8648ce3d040302", constraints: "551d13", names: "551d11" };
const TRUE = Buffer.from("0101ff", "hex");

/** Signs minimal certificates (RFC 5280, 4.1). The production signer uses threads, which is not deterministic. */
export const simSigner: Signer = async (order) => {
  if (order.type === "check") return "";
  const { subject, publicKey, timesMs, id } = contentOf(order);
  const issuer = order.by.cert === "" ? subject : new X509Certificate(order.by.cert).subject;
  const algorithm = sequence(oid(OID.ecdsaWithSha256));
  const [type, value] =
    id === undefined ? [OID.constraints, TRUE] : [OID.names, der(CONTEXT_TAG.uri, Buffer.from(id))];
  const body = sequence(
    der(CONTEXT_TAG.version, der(TAG.integer, Buffer.of(2))),
    der(TAG.integer, Buffer.of(1)),
    algorithm,
    nameOf(issuer),
    sequence(...timesMs.map(timeOf)),
    nameOf(subject),
    publicKey,
    der(CONTEXT_TAG.extensions, sequence(sequence(oid(type), der(TAG.octets, sequence(value))))),
  );
  const signature = der(TAG.bits, Buffer.of(0), sign("sha256", body, order.by.key));
  const lines =
    sequence(body, algorithm, signature)
      .toString("base64")
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN CERTIFICATE-----\n${lines.join("\n")}\n-----END CERTIFICATE-----\n`;
};

function contentOf(order: Exclude<SignerRequest, { type: "check" }>): Content {
  if (order.type === "cross") {
    const { subject, publicKey, validFrom, validTo } = new X509Certificate(order.of);
    const timesMs = [validFrom, validTo].map(Date.parse);
    return { subject, publicKey: publicKey.export({ type: "spki", format: "der" }), timesMs };
  }
  const publicKey = Buffer.from(order.publicKey, "base64");
  const timesMs = [order.notBeforeMs, order.notAfterMs];
  if (order.type !== "leaf") return { subject: `CN=${order.commonName}`, publicKey, timesMs };
  const subject = [...order.services.map((one) => `OU=${one}`), `CN=${order.holder}`].join("\n");
  return { subject, publicKey, timesMs, id: order.id };
}

function nameOf(text: string): Buffer {
  const attributes = text.split("\n").map((line) => {
    const [type = "", value = ""] = line.split("=");
    return der(TAG.set, sequence(oid(ATTRIBUTES[type] ?? ""), der(TAG.text, Buffer.from(value))));
  });
  return sequence(...attributes);
}

function timeOf(ms: number): Buffer {
  return der(TAG.time, Buffer.from(new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, "")));
}

function oid(hex: string): Buffer {
  return der(TAG.oid, Buffer.from(hex, "hex"));
}

function sequence(...parts: Buffer[]): Buffer {
  return der(TAG.sequence, ...parts);
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const digits = length < 256 ? [length] : [length >> 8, length];
  const head = length < 128 ? digits : [0x80 + digits.length, ...digits];
  return Buffer.concat([Buffer.of(tag, ...head), body]);
}
