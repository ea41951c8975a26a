import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { ControlPlaneApi } from "../../src/api/control-plane-api.ts";
import { NO_METADATA } from "../../src/shared/core/instance.ts";
import { buildJavaProgram } from "../e2e/harness/java-program.ts";
import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";
import type { ClientUnderTest } from "./client.ts";
import { expectClientSeesChanges, startServerWithApi, waitForStringList } from "./orders.ts";

/** The base path of each registry's API. */
const PATHS = { eureka: "/eureka/", consul: "/" } as const;

/** A control plane, and the URL of the registry that the client is given. */
export interface ClientRegistry {
  readonly api: ControlPlaneApi;
  readonly url: string;
}

/**
 * Returns a test for a client program that registers `greeter`, prints the addresses of `orders`, and deregisters when
 * its stdin closes.
 * @param registry the registry API for Weir to serve, or a function that starts another server
 * @param install returns the program's command, which takes the registry's URL and a port
 */
export function serviceClientTest(
  registry: keyof typeof PATHS | ((stage: Stage) => Promise<ClientRegistry>),
  install: () => Promise<readonly string[]>,
): ClientUnderTest["run"] {
  return async (stage) => {
    const command = await install();
    const start = typeof registry === "string" ? weirAs(registry) : registry;
    const { api, url } = await start(stage);
    const port = await freePort();
    const program = stage.spawnCommand("client", [...command, url, String(port)]);
    let told = "";
    const input = program.child.stdout;
    if (input === null) throw new Error("the client has no stdout");
    createInterface({ input }).on("line", (line) => {
      if (line.startsWith("[")) told = line;
    });
    await expectClientSeesChanges(stage, api, () => JSON.parse(told));
    const greeters = async () => {
      const { instances } = await api.registry.listInstances({
        namespace: "default",
        service: "greeter",
        metadata: NO_METADATA,
      });
      return instances.map(({ instance }) => `127.0.0.1:${instance.ports[0]?.port}`);
    };
    await waitForStringList("Weir's instances of the client", [`127.0.0.1:${port}`], greeters);
    program.child.stdin?.end();
    await waitForStringList("Weir's instances after the client has left", [], greeters);
  };
}

function weirAs(registry: keyof typeof PATHS) {
  return async (stage: Stage): Promise<ClientRegistry> => {
    const address = `127.0.0.1:${await freePort()}`;
    const api = await startServerWithApi(stage, [`--${registry}`, address]);
    return { api, url: `http://${address}${PATHS[registry]}` };
  };
}

/**
 * Returns a function that builds a Spring Cloud client program.
 * @param builds the build cache directory
 * @param starter the Spring Cloud starter that provides the registry's client
 */
export function springClientBuilder(
  builds: string,
  starter: string,
  versions: { readonly boot: string; readonly cloud: string },
): () => Promise<readonly string[]> {
  const properties = { ...versions, starter: `spring-cloud-starter-${starter}` };
  const sources = fileURLToPath(new URL("spring", import.meta.url));
  return () => buildJavaProgram(sources, builds, "Client", properties);
}
