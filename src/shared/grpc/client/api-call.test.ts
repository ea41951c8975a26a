import { expect, test } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { ResourceServiceService } from "../../../gen/weir/v1/resource.ts";
import { MeshError } from "../../core/mesh-error.ts";
import { type UnaryCaller, unaryApi, withProbeAfterPause } from "./api-call.ts";

/** Creates a fake connection whose next call can be made to fail, as if the server had closed it. */
function stage() {
  const clock = new FakeClock();
  const state = { failure: undefined as MeshError | undefined, sent: [] as unknown[] };
  const send = async (request: unknown): Promise<never> => {
    const { failure } = state;
    state.failure = undefined;
    state.sent.push(request);
    if (failure !== undefined) throw failure;
    return request as never;
  };
  const plain: UnaryCaller = (_method, request) => send(request);
  const call = withProbeAfterPause(plain, () => send("probe"), clock);
  return { clock, state, call: (request: string) => call(expect.unreachable as never, request) };
}

test("calls after a long pause succeed although the server has closed the connection", async () => {
  const { clock, state, call } = stage();
  await call("first");
  await call("second");
  clock.advance(20_000);
  state.failure = new MeshError("UNREACHABLE", "it closed the connection");
  await Promise.all([call("a"), call("b")]);
  expect(state.sent).toEqual(["first", "second", "probe", "a", "b"]);
});

test("a call after a long idle period is not sent if the connection probe times out", async () => {
  const { clock, state, call } = stage();
  await call("first");
  clock.advance(20_000);
  state.failure = new MeshError("TIMEOUT", "it did not answer");
  await expect(call("a")).rejects.toThrow("it did not answer");
  expect(state.sent).toEqual(["first", "probe"]);
});

test("a paginated API call returns the items of all pages in one response", async () => {
  const pages = [
    { resources: ["a", "b"], nextPageToken: "b" },
    { resources: ["c"], nextPageToken: "" },
  ];
  const sent: unknown[] = [];
  const api = unaryApi(ResourceServiceService, async (_method, request) => {
    sent.push(request);
    return pages.shift() ?? expect.unreachable();
  });
  const request = { kind: "Route", namespace: "" };
  expect(await api.listResources(request)).toEqual({ resources: ["a", "b", "c"] });
  expect(sent).toEqual(["", "b"].map((pageToken) => ({ ...request, pageSize: 1_000, pageToken })));
});
