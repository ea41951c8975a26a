/**
 * A mesh-unaware application: `front` calls `cart` over HTTP, and `cart` calls `stock` over one gRPC channel. Each
 * listens only on its pod's address. A response names the `stock` pod and the authenticated callers.
 */
import { createServer } from "node:http";
import { hostname } from "node:os";
import grpc from "@grpc/grpc-js";

const [role] = process.argv.slice(2);
const host = process.env["POD_IP"];

const write = (text: string): Buffer => Buffer.from(text);
const COUNT = {
  path: "/store.Stock/Count",
  requestStream: false,
  responseStream: false,
  requestSerialize: write,
  responseSerialize: write,
  requestDeserialize: String,
  responseDeserialize: String,
};

function serve(ask: () => Promise<string>): void {
  createServer(({ url, headers }, response) => {
    (url === "/healthz" ? Promise.resolve("") : ask()).then(
      (text) => response.end(`${text} ${headers["x-weir-caller"] ?? "anonymous"}`),
      (error: unknown) => response.writeHead(502).end(String(error)),
    );
  }).listen(8080, host);
}

process.once("SIGTERM", () => process.exit(0));
if (role === "stock") {
  const server = new grpc.Server();
  const count: grpc.handleUnaryCall<string, string> = ({ metadata }, done) =>
    process.env["BROKEN"] && Math.random() < 0.5
      ? done({ code: grpc.status.INTERNAL, details: "the bad release" })
      : done(null, `${hostname()} ${metadata.get("x-weir-caller")[0] ?? "anonymous"}`);
  server.addService({ count: COUNT }, { count });
  server.bindAsync(`${host}:8080`, grpc.ServerCredentials.createInsecure(), () => undefined);
} else if (role === "cart") {
  const stock = new grpc.Client(
    "stock.shop.svc.cluster.local:8080",
    grpc.credentials.createInsecure(),
  );
  serve(
    () =>
      new Promise((resolve, reject) => {
        stock.makeUnaryRequest(COUNT.path, write, String, "all", (error, text = "") =>
          error ? reject(error) : resolve(text),
        );
      }),
  );
} else serve(async () => (await fetch("http://cart:8080/")).text());
