import { join } from "node:path";
import {
  type ClientDuplexStream,
  type ClientWritableStream,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import type { ControlPlaneAccessSettings } from "../../../src/client/control-plane-access.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { HealthClient } from "../../../src/gen/grpc/health/v1/health.ts";
import { ServerReflectionClient } from "../../../src/gen/grpc/reflection/v1/reflection.ts";
import { DiscoveryServiceClient } from "../../../src/gen/weir/v1/discovery.ts";
import {
  type ListServicesRequest,
  RegistryServiceClient,
  RegistryServiceService,
} from "../../../src/gen/weir/v1/registry.ts";
import { fromServiceError } from "../../../src/shared/grpc/status.ts";
import type { AdminRequest } from "../../../src/shared/http/admin-http.ts";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { TokenList } from "../../../src/shared/tls/token-list.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { connectTestClient } from "../../support/control-plane/grpc-test-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  aSecureServer,
  type SecureServer,
  writeTokens,
} from "../../support/identity/secure-server.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { anInstance } from "../../support/registry/builders.ts";

const OLD = "old-0123456789abcdef";
const NEW = "new-0123456789abcdef";
const HELLO = {
  agentId: "a",
  role: 2,
  softwareVersion: "1",
  capabilities: [],
  seen: [],
  servedServices: [],
};
const WRONG = "wrong-0123456789abcd";

let tokenFile: string;

beforeEach(() => {
  tokenFile = writeTokens(join(scratchFolder(), "tokens"), `web:${OLD}`);
});

async function list(address: string, settings: ControlPlaneAccessSettings): Promise<number> {
  const api = connectApi(address, openControlPlaneAccess(settings, systemClock, quietLog));
  try {
    return (await api.registry.listServices({ namespace: "" })).services.length;
  } finally {
    api.close();
  }
}

/** Makes a call with the given authorization headers, and resolves with its error. */
function rawCall({ address }: SecureServer, ...headers: readonly string[]): Promise<ServiceError> {
  const metadata = new Metadata();
  for (const header of headers) metadata.add("authorization", header);
  const client = connectTestClient(RegistryServiceClient, address);
  return new Promise((resolve, reject) => {
    client.listServices({ namespace: "", pageSize: 0, pageToken: "" }, metadata, (error) => {
      if (error === null) reject(new Error("the call was allowed"));
      else resolve(error);
    });
  });
}

describe("the gRPC port", () => {
  test("the gRPC port identifies a caller by its token's name", async () => {
    const server = await aSecureServer({ tokenFile });
    expect(await list(server.address, { token: OLD })).toBe(0);
    expect(server.principals[0]?.name).toBe("web");
  });

  test("the gRPC port rejects a missing or wrong token with instructions, without echoing the token", async () => {
    const server = await aSecureServer({ tokenFile });
    await expect(list(server.address, {})).rejects.toMatchObject({
      code: "UNAUTHENTICATED",
      message: expect.stringContaining("give one with --token-file, or in WEIR_TOKEN"),
    });
    const wrong = await rawCall(server, `Bearer ${WRONG}`);
    expect(wrong.code).toBe(status.UNAUTHENTICATED);
    expect(wrong.details).toContain("does not accept that token");
    expect(JSON.stringify([wrong.details, wrong.metadata])).not.toContain(WRONG);
    expect(fromServiceError(wrong).code).toBe("UNAUTHENTICATED");
    expect(server.principals).toEqual([]);
    const method = "weir.v1.RegistryService/ListServices";
    expect(server.finished.list()).toEqual([{ method, code: "UNAUTHENTICATED", count: 2 }]);
  });

  test.each([
    ["another scheme", [`Basic ${OLD}`]],
    ["no scheme", [OLD]],
    ["an empty one", ["Bearer "]],
  ])("the gRPC port rejects a malformed authorization header: %s", async (_what, headers) => {
    const server = await aSecureServer({ tokenFile });
    expect((await rawCall(server, ...headers)).code).toBe(status.UNAUTHENTICATED);
  });

  test("gRPC health checks need no token, but reflection does", async () => {
    const { address } = await aSecureServer({ tokenFile });
    const health = connectTestClient(HealthClient, address);
    const answer = await new Promise((resolve, reject) => {
      health.check({ service: "" }, (error, response) =>
        error ? reject(error) : resolve(response),
      );
    });
    expect(answer).toMatchObject({ status: 1 });
    const reflection = connectTestClient(ServerReflectionClient, address).serverReflectionInfo();
    const ended = new Promise<ServiceError>((resolve) => {
      reflection.on("error", resolve);
      reflection.on("data", () => undefined);
    });
    reflection.write({ host: "", messageRequest: { $case: "listServices", value: "" } });
    expect((await ended).code).toBe(status.UNAUTHENTICATED);
  });

  test("token rotation accepts both tokens during the overlap, and then only the new token", async () => {
    const server = await aSecureServer({ tokenFile });
    const accepted = async () => {
      const outcomes = [OLD, NEW].map((token) =>
        list(server.address, { token }).then(
          () => "in",
          () => "out",
        ),
      );
      return await Promise.all(outcomes);
    };
    expect(await accepted()).toEqual(["in", "out"]);
    writeTokens(tokenFile, OLD, NEW);
    server.security.reload();
    expect(await accepted()).toEqual(["in", "in"]);
    writeTokens(tokenFile, NEW);
    server.security.reload();
    expect(await accepted()).toEqual(["out", "in"]);
  });

  describe("when a token is removed", () => {
    let server: SecureServer;
    let metadata: Metadata;

    beforeEach(async () => {
      server = await aSecureServer({ tokenFile });
      metadata = new Metadata();
      metadata.set("authorization", `Bearer ${OLD}`);
    });

    function remove(): void {
      writeTokens(tokenFile, NEW);
      server.security.reload();
    }

    const revoked = {
      code: status.UNAUTHENTICATED,
      details: expect.stringContaining("was removed from the control plane's --token-file"),
    };

    test.each(["attach", "watch"] as const)(
      "removing a token ends its %s streams with an explanation",
      async (method) => {
        const stream = (
          method === "attach"
            ? connectTestClient(RegistryServiceClient, server.address).attach(metadata)
            : connectTestClient(DiscoveryServiceClient, server.address).watch(metadata)
        ) as ClientDuplexStream<unknown, unknown>;
        const ended = new Promise((resolve) => stream.on("error", resolve));
        const welcomed = new Promise((resolve) => stream.once("data", resolve));
        const hello = { $case: "hello", value: { ...HELLO, clientId: "a" } };
        stream.write({ message: hello });
        await welcomed;
        remove();
        expect(await ended).toMatchObject(revoked);
      },
    );

    test("removing a token ends its pending calls", async () => {
      const client = connectTestClient(RegistryServiceClient, server.address);
      const instance = anInstance({ id: "a" });
      const { address } = server;
      const api = connectApi(
        address,
        openControlPlaneAccess({ token: OLD }, systemClock, quietLog),
      );
      onTestFinished(() => api.close());
      await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
      const lease = {
        namespace: "default",
        service: "orders",
        instanceId: "a",
        registrationId: "",
      };
      const deadline = { seconds: 600n, nanos: 0 };
      // There is no other instance that could take the requests, so this drain waits.
      const ended = new Promise((resolve) => {
        client.drain({ lease, deadline }, metadata, resolve);
      });
      await waitUntil("the drain", () => server.principals.length === 2);
      remove();
      expect(await ended).toMatchObject(revoked);
    });

    test("removing a token rejects calls that are still sending their request with that token", async () => {
      const { path, requestSerialize, responseDeserialize } = RegistryServiceService.listServices;
      const client = connectTestClient(RegistryServiceClient, server.address);
      let call: ClientWritableStream<ListServicesRequest> | undefined;
      const ended = new Promise((resolve) => {
        // An unfinished client stream simulates a slow request body.
        call = client.makeClientStreamRequest(
          path,
          requestSerialize,
          responseDeserialize,
          metadata,
          resolve,
        );
      });
      call?.write({ namespace: "", pageSize: 0, pageToken: "" });
      await list(server.address, { token: OLD });
      const { length } = server.principals;
      remove();
      call?.end();
      expect(await ended).toMatchObject(revoked);
      expect(server.principals).toHaveLength(length);
    });
  });

  test("a client re-reads its token file for each call", async () => {
    const server = await aSecureServer({ tokenFile });
    const own = writeTokens(join(scratchFolder(), "token"), WRONG);
    const access = openControlPlaneAccess({ tokenFile: own }, systemClock, quietLog);
    const api = connectApi(server.address, access);
    onTestFinished(() => api.close());
    await expect(api.registry.listServices({ namespace: "" })).rejects.toThrow(
      "does not accept that token",
    );
    writeTokens(own, OLD);
    expect((await api.registry.listServices({ namespace: "" })).services).toEqual([]);
  });
});

test("a token is sent to a remote host in plaintext only with the insecure option", async () => {
  const far = "192.0.2.1:7400";
  await expect(list(far, { token: OLD })).rejects.toThrow(
    `the token was not sent: ${far} is beyond this machine and the connection is plaintext`,
  );
  const access = openControlPlaneAccess({ token: OLD, insecure: true }, systemClock, quietLog);
  expect(access.metadata(far).get("authorization")).toEqual([`Bearer ${OLD}`]);
});

describe("the admin port", () => {
  const page = (body: string) => () => ({ status: 200, body });
  const pages = { "/healthz": page("ok\n"), "/readyz": page("ok\n"), "/metrics": page("up 1\n") };
  const tokens = new TokenList([{ name: "web", token: OLD }]);

  async function get(path: string, headers: Record<string, string> = {}) {
    const admin = await startAdminPort("127.0.0.1:0", pages, { security: { tokens } });
    onTestFinished(() => admin.stop());
    const port = Number(admin.address.split(":")[1]);
    return await sendRequestTo({ port }, { path, headers: { host: "localhost", ...headers } });
  }

  test.each(["/healthz", "/readyz?verbose"])(
    "%s on the admin port needs no token",
    async (path) => {
      expect((await get(path)).status).toBe(200);
    },
  );

  test("admin pages other than the probes require a token", async () => {
    const refused = await get("/metrics");
    expect(refused.status).toBe(401);
    expect(refused.headers["www-authenticate"]).toContain("Bearer");
    expect(refused.body).toContain("Authorization: Bearer TOKEN");
    expect((await get("/metrics", { authorization: `Bearer ${WRONG}` })).status).toBe(401);
    expect((await get("/metrics", { authorization: `Bearer ${OLD}` })).body).toBe("up 1\n");
  });

  test("a long-polling admin request ends when its token is removed", async () => {
    let changed = (): void => undefined;
    let names: Record<string, string> = { [OLD]: "web" };
    const replaced = {
      nameOf: (token: string) => names[token],
      onChange(listener: () => void) {
        changed = listener;
      },
    };
    const isStopped = Promise.withResolvers<void>();
    const waiting = ({ signal }: AdminRequest) => {
      signal.addEventListener("abort", () => isStopped.resolve());
      names = {};
      queueMicrotask(() => changed());
      return isStopped.promise.then(() => ({ status: 200, body: "secret\n" }));
    };
    const security = { tokens: replaced };
    const admin = await startAdminPort("127.0.0.1:0", { "/endpoints": waiting }, { security });
    onTestFinished(() => admin.stop());
    const headers = { host: "localhost", authorization: `Bearer ${OLD}` };
    const port = Number(admin.address.split(":")[1]);
    const answer = await sendRequestTo({ port }, { path: "/endpoints", headers });
    expect(answer.status).toBe(401);
    expect(answer.body).toContain("was removed from this program's --token-file");
  });

  test("the admin port responds to the invalid URL path // with 404", async () => {
    expect((await get("//", { authorization: `Bearer ${OLD}` })).status).toBe(404);
  });
});
