import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipWithout } from "../harness/requirements.ts";

/** Certificates for tests, made by OpenSSL on demand, so that no stored one can expire. */

/** Files of a certificate and its key. */
export interface KeyPairFiles {
  readonly cert: string;
  readonly key: string;
}

export interface LeafOptions {
  readonly commonName?: string;
  /** The subject alternative names in OpenSSL's format: `IP:127.0.0.1,DNS:localhost`. */
  readonly names?: string;
  /** The validity in days; a negative number makes an expired certificate. */
  readonly days?: number;
  /** Whether to use an RSA key instead of P-256. */
  readonly isRsa?: boolean;
}

/** A CA with its own folder. */
export class TestCa {
  readonly #folder: string;
  readonly #name: string;
  #issued = 0;

  /** @param parent makes this CA an intermediate */
  constructor(folder: string, name = "test-ca", parent?: TestCa) {
    skipWithout("openssl");
    this.#folder = folder;
    this.#name = name;
    newKey(this.#keyPath);
    openssl("req", "-x509", "-new", "-key", this.#keyPath, "-days", "30", "-out", this.path, [
      "-subj",
      `/CN=${name}`,
      ...(parent ? ["-CA", parent.path, "-CAkey", parent.#keyPath] : []),
    ]);
  }

  /** The path of the CA's own certificate. */
  get path(): string {
    return join(this.#folder, `${this.#name}.crt`);
  }

  get pem(): string {
    return readFileSync(this.path, "utf8");
  }

  issue({
    commonName = "test",
    names = "IP:127.0.0.1,DNS:localhost",
    days = 30,
    isRsa = false,
  }: LeafOptions = {}): KeyPairFiles {
    const base = join(this.#folder, `${this.#name}-${++this.#issued}`);
    const files = { cert: `${base}.crt`, key: `${base}.key` };
    if (isRsa) openssl("genpkey", "-algorithm", "RSA", "-out", files.key);
    else newKey(files.key);
    writeFileSync(`${base}.ext`, `subjectAltName=${names}\n`);
    openssl("req", "-new", "-key", files.key, "-out", `${base}.csr`, [
      "-subj",
      `/CN=${commonName}`,
    ]);
    openssl("x509", "-req", "-in", `${base}.csr`, "-out", files.cert, [
      ...["-CA", this.path, "-CAkey", this.#keyPath, "-CAcreateserial"],
      ...["-days", String(days), "-extfile", `${base}.ext`],
    ]);
    return files;
  }

  get #keyPath(): string {
    return join(this.#folder, `${this.#name}.key`);
  }
}

/** Uses P-256, whose keys take only milliseconds. */
function newKey(path: string): void {
  openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", path);
}

function openssl(...args: readonly (string | readonly string[])[]): void {
  execFileSync("openssl", args.flat(), { stdio: ["ignore", "ignore", "pipe"] });
}
