import { execFileSync } from "node:child_process";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../support/free-port.ts";
import { ask } from "../support/http-client.ts";
import { runIn } from "../support/npm.ts";
import { fencesIn } from "../support/text-fences.ts";
import { waitUntil } from "../support/wait-until.ts";
import { startControlPlane } from "./control-plane.ts";
import { envoyBinary } from "./envoy-binary.ts";
import { runOf } from "./scale.ts";
import { Stage } from "./stage.ts";
import { startEnvoy } from "./xds-clients.ts";

const START_TIMEOUT_MS = 60_000;

test("Envoy routes what comes from outside as docs/grpc.md writes it down", async (context) => {
  // With CI=true a missing tool is a failure.
  if (process.env["CI"] !== "true") {
    const failure = await envoyBinary().then(() => undefined, String);
    context.skip(failure !== undefined, `Envoy cannot be had: ${failure}`);
  }
  await Stage.run(
    () => undefined,
    async (stage) => {
      const plane = await startControlPlane(stage, { settleAfter: "1s" });
      for (const service of ["hello", "shop/orders"]) await serve(stage, plane.address, service);
      const [plain, secure] = [await freePort(), await freePort()];
      const shown = fencesIn("docs/grpc.md", "gateway").get("edge.yaml") ?? "";
      const own = shown.replace("0.0.0.0:8080", `127.0.0.1:${plain}`);
      const tls = `tls: { certificate: ${stage.directory}/edge.crt, key: ${stage.directory}/edge.key }`;
      makeCertificate(stage.directory);
      const other = own.replace("edge", "secure").replace(String(plain), String(secure));
      await startEnvoy(stage, plane, `${own}---\n${other}${tls}\n`);
      const answerTo = async (host: string, path: string): Promise<string> => {
        const { status, body } = await ask({ port: plain }, { path, headers: { host } });
        return `${status} ${body}`;
      };
      await waitUntil("both services are known", START_TIMEOUT_MS, async () => {
        const answers = [await answerTo("shop.example.com", "/orders"), await answerTo("x", "/")];
        return answers.every((answer) => answer.startsWith("200"));
      });
      expect(await answerTo("shop.example.com", "/orders/7?a=1")).toBe("200 shop/orders /7?a=1");
      expect(await answerTo("shop.example.com:8080", "/orders")).toBe("200 shop/orders /");
      expect(await answerTo("shop.example.com", "/cart")).toBe("200 hello /cart");
      expect(await answerTo("other.example.com", "/orders/7")).toBe("200 hello /orders/7");
      const args = ["-sk", "-H", "Host: x", `https://127.0.0.1:${secure}/b`];
      expect(await runIn(stage.directory, "curl", args)).toBe("hello /b");
      return runOf("gateway", {}, []);
    },
  );
});

/** An instance that answers with its service and the path that it was asked for. */
async function serve(stage: Stage, controlPlane: string, service: string): Promise<void> {
  const server = createServer(({ url }, response) => response.end(`${service} ${url}`));
  const port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  stage.onClose(async () => {
    server.closeAllConnections();
    server.close();
  });
  const args = ["register", service, `127.0.0.1:${port}`, "--server", controlPlane];
  stage.weir(service.replace("/", "-"), args);
}

function makeCertificate(directory: string): void {
  const files = ["-keyout", join(directory, "edge.key"), "-out", join(directory, "edge.crt")];
  const kind = ["-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=edge"];
  execFileSync("openssl", ["req", ...kind, ...files], { stdio: "ignore" });
}
