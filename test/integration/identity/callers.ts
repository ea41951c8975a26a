import { readdirSync } from "node:fs";
import { request as plainRequest } from "node:http";
import { Agent, request as tlsRequest } from "node:https";
import { text } from "node:stream/consumers";
import { Client, credentials, type ServiceDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { onTestFinished } from "vitest";
import { IntermediateCa } from "../../../src/apps/control-plane/identity/io/certificates/issuer.ts";
import { signCertificate } from "../../../src/apps/control-plane/identity/io/certificates/x509-signer.ts";
import { generatePrivateKey, publicKeyOf } from "../../../src/identity/tls/keys.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import type { AccessRequirement } from "./access-table.ts";

/**
 * The kinds of test caller. `owner` is the service `orders`, and `other service` is in another namespace. Both invalid
 * certificates name an operator.
 */
export const TEST_CALLERS = [
  "anonymous",
  "wrong CA",
  "expired",
  "reader",
  "owner",
  "other service",
  "operator",
] as const;
export type TestCaller = (typeof TEST_CALLERS)[number];

/** Returns the callers that should be allowed. Written independently of the product's authorization code. */
export function callersAllowedFor(need: AccessRequirement, isAboutOrders: boolean): TestCaller[] {
  const members: TestCaller[] = ["reader", "owner", "other service", "operator"];
  if (need === "open") return [...TEST_CALLERS];
  if (need === "public") return ["anonymous", ...members];
  if (need === "member" || need === "watch") return members;
  if (need === "list" && isAboutOrders) return ["reader", "owner", "operator"];
  if (need === "list" || need === "inspect") return ["reader", "operator"];
  return ["register", "deregister", "drain"].includes(need) ? ["owner", "operator"] : ["operator"];
}

const PROTOS = readdirSync("proto", { recursive: true, encoding: "utf8" }).filter((file) =>
  /^(weir\/v1|envoy\/service|grpc|nacos)\/.*\.proto$/.test(file),
);

/** The gRPC service definitions by full name, loaded from the proto files without Weir's generated code. */
export const PROTO_SERVICE_DEFINITIONS = loadSync(PROTOS, {
  includeDirs: ["proto"],
  keepCase: true,
}) as Record<string, ServiceDefinition>;

const ANY = "127.0.0.1:0";

/** Starts a strict cluster with all ports enabled, and issues a certificate for each caller. */
export async function startClusterAndCallers() {
  const cluster = await startSecureCluster(
    {},
    { consul: ANY, eureka: ANY, nacos: ANY, nacosHttp: ANY, dns: ANY },
  );
  const id = "spiffe://weir/operator/admin";
  const key = generatePrivateKey();
  const open = cluster.local.read();
  if (open === undefined) throw new Error("the CA cannot be read");
  const leaf = { id, holder: "a.b", services: [], hosts: [], publicKey: publicKeyOf(key) };
  const longAgoMs = Date.now() - open.authority.leafLifeMs - 60_000;
  const pairs: Record<TestCaller, { cert: string; key: string } | undefined> = {
    anonymous: undefined,
    "wrong CA": await (await testAuthority()).svid(id),
    expired: { key, cert: await new IntermediateCa(signCertificate).issue(open, leaf, longAgoMs) },
    reader: (await cluster.member("reader", "a")).svids()[0],
    owner: (await cluster.member("service", "default/orders")).svids()[0],
    "other service": (await cluster.member("service", "shop/cart")).svids()[0],
    operator: cluster.operator.svids()[0],
  };
  const ca = cluster.operator.trust().roots;
  // The HTTPS agent pools connections separately per client certificate.
  const kept = new Agent({ keepAlive: true });
  onTestFinished(() => kept.destroy());
  return {
    ...cluster,
    /** Creates a gRPC client for `caller`. The test must close the client. */
    grpc(caller: TestCaller, address = cluster.address): Client {
      const { cert, key } = pairs[caller] ?? {};
      const secure =
        cert && key && credentials.createSsl(Buffer.from(ca), Buffer.from(key), Buffer.from(cert));
      const options = {
        "grpc.use_local_subchannel_pool": 1,
        "grpc.ssl_target_name_override": "localhost",
      };
      return new Client(address, secure || credentials.createInsecure(), options);
    },
    /** @param call the method and path, as `METHOD /path` */
    http(caller: TestCaller, address: string, call: string, body = "") {
      const [method, path] = call.split(" ");
      const { cert, key } = pairs[caller] ?? {};
      const [host, port] = address.split(":");
      const headers = body === "" ? {} : { "content-type": "application/json" };
      const options = {
        host,
        port,
        method,
        path,
        headers,
        agent: cert !== undefined && kept,
        ca,
        cert,
        key,
      };
      return new Promise<{ status: number; body: string }>((resolve, reject) => {
        (cert === undefined ? plainRequest : tlsRequest)(options, async (response) =>
          resolve({ status: response.statusCode ?? 0, body: await text(response) }),
        )
          .on("error", reject)
          .end(body);
      });
    },
  };
}
