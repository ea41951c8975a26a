import { createPrivateKey, type KeyObject, randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { x509 } from "../../../../../identity/tls/x509.ts";
import type { CaSignRequest, CertAndKey, LeafSignRequest, SignerRequest } from "../../signer.ts";

const CURVES: Readonly<Record<string, readonly [curve: string, hash: string]>> = {
  prime256v1: ["P-256", "SHA-256"],
  secp384r1: ["P-384", "SHA-384"],
  secp521r1: ["P-521", "SHA-512"],
};

type LoadedCa = Awaited<ReturnType<typeof load>>;

/** Caches the last loaded CA, because thousands of consecutive leaves share the same CA. */
let last: { readonly pair: CertAndKey; readonly loaded: Promise<LoadedCa> } | undefined;

/** A `Signer` that runs on the calling thread. This module uses 25 MiB, and each certificate takes milliseconds. */
export async function signCertificate(order: SignerRequest): Promise<string> {
  const { by } = order;
  if (order.type === "check") return checked(by);
  if (last?.pair.cert !== by.cert || last.pair.key !== by.key)
    last = { pair: by, loaded: load(by) };
  const { name, authorityKeyId, ...signing } = await last.loaded;
  const content = order.type === "cross" ? copyOf(order.of) : await contentOf(order);
  const certificate = await x509.X509CertificateGenerator.create({
    ...content,
    ...signing,
    // The first bit is 0, because a serial number is positive.
    serialNumber: `4${randomBytes(16).toString("hex").slice(1)}`,
    issuer: name ?? content.subject,
    extensions: [...content.extensions, ...authorityKeyId],
  });
  return `${certificate.toString("pem")}\n`;
}

function checked({ cert, key }: CertAndKey): string {
  algorithmOf(createPrivateKey(key));
  for (const [below, der] of x509.PemConverter.decode(cert).entries()) {
    const ca = new x509.X509Certificate(der);
    const { pathLength = Number.POSITIVE_INFINITY } =
      ca.getExtension(x509.BasicConstraintsExtension) ?? {};
    if (pathLength <= below)
      throw new Error(
        `${ca.subject} needs pathlen:${below + 1} or more, since each replica is a CA below it`,
      );
  }
  return "";
}

async function load({ cert, key }: CertAndKey) {
  const privateKey = createPrivateKey(key);
  const signingAlgorithm = algorithmOf(privateKey);
  const der = privateKey.export({ type: "pkcs8", format: "der" });
  const signingKey = await crypto.subtle.importKey("pkcs8", der, signingAlgorithm, false, ["sign"]);
  const ca = cert === "" ? undefined : new x509.X509Certificate(cert);
  const keyId = ca?.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const authorityKeyId = keyId ? [new x509.AuthorityKeyIdentifierExtension(keyId)] : [];
  return { signingKey, signingAlgorithm, name: ca?.subjectName, authorityKeyId };
}

function algorithmOf({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject) {
  if (asymmetricKeyType === "rsa") return { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
  const [namedCurve, hash] = CURVES[asymmetricKeyDetails?.namedCurve ?? ""] ?? [];
  if (hash === undefined) throw new Error("its key must be RSA, P-256, P-384 or P-521");
  return { name: "ECDSA", namedCurve, hash };
}

function copyOf(pem: string) {
  const { subjectName, publicKey, notBefore, notAfter, extensions } = new x509.X509Certificate(pem);
  const own = extensions.filter((one) => !(one instanceof x509.AuthorityKeyIdentifierExtension));
  return { subject: subjectName, publicKey, notBefore, notAfter, extensions: own };
}

async function contentOf(order: LeafSignRequest | CaSignRequest) {
  const publicKey = new x509.PublicKey(Buffer.from(order.publicKey, "base64"));
  const validity = { notBefore: new Date(order.notBeforeMs), notAfter: new Date(order.notAfterMs) };
  if (order.type === "leaf") return { publicKey, ...validity, ...leafContent(order) };
  const { keyCertSign, cRLSign, digitalSignature } = x509.KeyUsageFlags;
  const extensions = [
    new x509.BasicConstraintsExtension(true, order.type === "issuer" ? 0 : undefined, true),
    new x509.KeyUsagesExtension(keyCertSign | cRLSign | digitalSignature, true),
    new x509.SubjectAlternativeNameExtension([
      { type: "url", value: `spiffe://${order.trustDomain}` },
    ]),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  const subject = new x509.Name([{ O: ["weir"] }, { CN: [order.commonName] }]);
  return { publicKey, ...validity, subject, extensions };
}

/** Source: The X.509 SPIFFE Verifiable Identity Document, 2 and 4. */
function leafContent({ id, holder, services, hosts }: LeafSignRequest) {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const);
  const units = services.map((service) => ({ OU: [{ utf8String: service }] }));
  return {
    subject: new x509.Name([{ O: ["weir"] }, ...units, { CN: [holder] }]),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension([{ type: "url", value: id }, ...names]),
    ],
  };
}
