import { expect, onTestFinished, test } from "vitest";
import { TestConsul } from "../../../../test/support/control-plane/consul-listener.ts";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ACCESS_ENFORCED, ACCESS_LABEL } from "../../../shared/core/agent-labels.ts";
import { followClosedServices } from "./closed-services.ts";
import { eurekaApi } from "./eureka/eureka-api.ts";
import { nacosHttpApi } from "./nacos/nacos-http.ts";

test("the lists of all registries omit an instance for as long as it refuses callers without an identity", async () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  let mode = "strict";
  onTestFinished(followClosedServices({ ...plane, clock, meshMode: () => mode }));
  const consul = new TestConsul(plane, clock);
  plane.replica.register(aRegisterInput({ id: "open-one" }));
  plane.replica.register(
    aRegisterInput({ id: "guarded-one", metadata: new Map([[ACCESS_LABEL, ACCESS_ENFORCED]]) }),
  );
  const withCertificate = Object.assign(new TestConsul(plane, clock), {
    caller: { ...consul.caller, holder: "web-host" },
  });
  const request = {
    method: "GET",
    body: "",
    caller: consul.caller,
    signal: new AbortController().signal,
    accept: "",
    acceptsGzip: false,
    query: new URLSearchParams("serviceName=orders"),
  };
  const [eureka, nacos] = [
    eurekaApi(plane.access.registry),
    nacosHttpApi(plane.access.registry, clock),
  ];
  const listed = async (): Promise<boolean[]> => {
    clock.advance(1_000);
    await new Promise(setImmediate);
    const bodies = [
      JSON.stringify((await consul.get("/v1/health/service/orders")).body),
      String((await eureka({ ...request, path: ["apps"] })).body),
      String((await nacos({ ...request, path: ["v1", "ns", "instance", "list"] })).body),
    ];
    for (const body of bodies) expect(body).toContain("open-one");
    expect((await withCertificate.get("/v1/health/service/orders")).body).toHaveLength(2);
    return bodies.map((body) => body.includes("guarded-one"));
  };
  expect(await listed()).toEqual([false, false, false]);
  mode = "permissive";
  expect(await listed()).toEqual([true, true, true]);
  mode = "strict";
  expect(await listed()).toEqual([false, false, false]);
});
