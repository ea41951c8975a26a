import type { IncomingMessage } from "node:http";
import { z } from "zod";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { createAdminServer } from "../../../../shared/http/admin-server.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { type Listener, listen } from "../../../../shared/listener/listen.ts";
import type { ServerCertificates } from "../../../../shared/tls/certificates.ts";
import type { Admission } from "../core/admission.ts";
import type { Pod } from "../core/pod.ts";

/** The API server's own limit for a request. */
const MAX_REVIEW_BYTES = 3 * 1024 * 1024;

/** Each API server keeps a few connections open. */
const PORT = {
  name: "the webhook",
  flag: "--webhook",
  protocols: ["http/1.1"],
  maxConnections: 256,
};

const reviewSchema = z.object({
  request: z.object({
    uid: z.string(),
    namespace: z.string().default("default"),
    object: z.looseObject({ spec: z.looseObject({ containers: z.array(z.looseObject({})) }) }),
  }),
});

type Admit = (pod: Pod, namespace: string) => Promise<Admission>;

/**
 * Serves the mutating webhook for pods. Callers are not authenticated, since responses contain no secrets.
 * @throws MeshError LISTEN_FAILED
 */
export async function startWebhook(
  address: string,
  certificates: ServerCertificates,
  admit: Admit,
): Promise<Listener> {
  const server = createAdminServer((request) => respond(request, admit));
  const listener = await listen(address, { ...PORT, certificates }, server.accept).catch(
    (error: unknown) => {
      server.close();
      throw error;
    },
  );
  return { ...listener, stop: (graceMs) => listener.stop(graceMs).then(server.close) };
}

async function respond(request: IncomingMessage, admit: Admit): Promise<HttpAnswer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes <= MAX_REVIEW_BYTES) parts.push(part);
  }
  if (bytes > MAX_REVIEW_BYTES) return { status: 413, body: "the review is larger than 3 MiB\n" };
  const review = reviewSchema.safeParse(parseJsonOrUndefined(Buffer.concat(parts).toString()));
  if (!review.success) return { status: 400, body: "send an AdmissionReview of a pod\n" };
  const { uid, namespace, object } = review.data.request;
  const { patch, ...verdict } = await admit(object as unknown as Pod, namespace);
  const encoded = patch && {
    patchType: "JSONPatch",
    patch: Buffer.from(JSON.stringify(patch)).toString("base64"),
  };
  const response = { uid, ...verdict, ...encoded };
  return {
    status: 200,
    body: { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", response },
  };
}
