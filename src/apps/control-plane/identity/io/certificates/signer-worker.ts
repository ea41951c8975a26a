import { parentPort } from "node:worker_threads";
import type { SignerRequest } from "../../signer.ts";
import { signCertificate } from "./x509-signer.ts";

parentPort?.on("message", ({ id, order }: { id: number; order: SignerRequest }) => {
  signCertificate(order).then(
    (pem) => parentPort?.postMessage({ id, pem }),
    (error: Error) => parentPort?.postMessage({ id, failure: error.message }),
  );
});
