import { setImmediate as nextTurn } from "node:timers/promises";
import { ErrorCode, NatsError } from "nats";
import { expect, test, vi } from "vitest";
import {
  appendToStream,
  emptyStream,
  streamFactsOf,
} from "../../../../../test/simulation/jetstream/sim-stream.ts";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { policyChange } from "../../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import {
  disconnectedProblem,
  natsStorageFullError,
} from "../../../../shared/nats/jetstream-trouble.ts";
import type { BucketStream } from "../bucket-stream.ts";
import { bucketKeyOf } from "./nats-bucket.ts";
import { NatsStore } from "./nats-store.ts";
import { revisionToJson } from "./stored-json.ts";
import type { StreamEvents } from "./stream-link.ts";

const NO_QUORUM = /did not confirm.*(majority|quorum)/;

/** nats.js rejects the requests in flight with a timeout when their connection ends. */
const ENDED_REQUEST = new NatsError("", ErrorCode.Timeout);

const DOUBT = "NATS did not confirm an earlier attempt, so read the resource before you try again";

const DELETION = {
  ...policyChange(serviceKey("default", "orders"), "random"),
  spec: undefined,
  changedAtMs: 0,
  etag: "1",
  revision: 1,
};

/** A store on an empty stream whose requests a test can delay or fail. */
async function openStore() {
  const clock = new FakeClock();
  let content = emptyStream("Weir policies 1");
  const save = vi.fn(async () => undefined);
  const stream = {
    miscountsTrimming: false,
    facts: vi.fn(async () => streamFactsOf(content, true)),
    peek: vi.fn(async () => streamFactsOf(content, true)),
    after: async (revision) => content.messages.find((one) => one.revision > revision),
    last: vi.fn<BucketStream["last"]>(async () => undefined),
    publish: vi.fn(async () => 1),
    follow: vi.fn(async () => () => undefined),
    update: vi.fn(),
    remove: vi.fn(),
    purge: vi.fn(),
  } satisfies BucketStream;
  let link: StreamEvents | undefined;
  const store = new NatsStore({
    servers: [],
    name: "test",
    inboxPrefix: "",
    bucket: "test",
    replicas: 3,
    clock,
    random: Math.random,
    log: quietLog,
    lastGood: { load: () => undefined, save },
    link(events) {
      link = events;
      queueMicrotask(() => void events.ready(stream));
      return { close: async () => undefined };
    },
  });
  await nextTurn();
  const delay = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const outcomes: string[] = [];
  const append = (message: { key: string; value: string }) => {
    content = appendToStream(content, message, { isAlone: false }) ?? content;
    return content.messages.at(-1);
  };
  return {
    append,
    stream,
    outcomes,
    store,
    save,
    /** Stores a change of another replica, which the watch does not report. */
    changeElsewhere(name: string) {
      const change = { ...policyChange(serviceKey("default", name), "random"), changedAtMs: 0 };
      return append({ key: bucketKeyOf(change.key), value: revisionToJson(change) });
    },
    disconnect: () => link?.lost(disconnectedProblem({ message: "the connection ended" })),
    reconnect: () => link?.ready(stream),
    timeOut: () => delay(1_500).then(() => Promise.reject(new NatsError("", ErrorCode.Timeout))),
    write(name = "orders") {
      store.write(policyChange(serviceKey("default", name), "random")).then(
        () => outcomes.push("stored"),
        (error: Error) => outcomes.push(error.message),
      );
    },
    rereadSlowly() {
      store.markSuspect();
      stream.follow.mockImplementation(() => delay(8_000).then(() => () => undefined));
    },
    async advance(ms: number) {
      await nextTurn();
      for (let passedMs = 0; passedMs < ms; passedMs += 50) {
        clock.advance(50);
        await nextTurn();
      }
    },
  };
}

test.each(["facts", "last", "publish"] as const)(
  "when the NATS call `%s` times out, running and queued writes fail with the cause within 3.5 s",
  async (request) => {
    const { stream, timeOut, write, advance, outcomes } = await openStore();
    stream[request].mockImplementation(timeOut);
    for (let index = 0; index < 40; index++) write(`service-${index}`);
    await advance(3_500);
    expect(outcomes).toEqual(Array(40).fill(expect.stringMatching(NO_QUORUM)));
  },
);

test("a queued deletion is stored although the changes before it were refused for lack of storage", async () => {
  const { stream, store, write, advance, outcomes } = await openStore();
  stream.publish.mockImplementation(async (key?: string) => {
    if (!key?.includes("gone")) throw natsStorageFullError("insufficient resources");
    return 1;
  });
  for (let index = 0; index < 40; index++) write(`service-${index}`);
  const change = policyChange(serviceKey("default", "gone"), "random");
  const deleted = store.write({ ...change, spec: undefined }).catch((error: Error) => error);
  await advance(500);
  expect(outcomes).toEqual(Array(40).fill(expect.stringContaining("storage is used up")));
  expect(await deleted).toMatchObject({ key: change.key, revision: 1 });
});

test("a write that is blocked by a stalled read fails at its deadline and is never sent", async () => {
  const { stream, timeOut, rereadSlowly, write, advance, outcomes } = await openStore();
  rereadSlowly();
  stream.last.mockImplementationOnce(timeOut);
  write();
  await advance(3_500);
  expect(outcomes).toEqual([expect.stringMatching(NO_QUORUM)]);
  await advance(6_000);
  expect(stream.publish).not.toHaveBeenCalled();
});

test("a slow write may exceed its deadline while JetStream still responds", async () => {
  const { rereadSlowly, write, advance, outcomes } = await openStore();
  rereadSlowly();
  write();
  await advance(8_000);
  expect(outcomes).toEqual(["stored"]);
});

test("a write to NATS is retried and succeeds after two timeouts", async () => {
  const { stream, timeOut, write, advance, outcomes } = await openStore();
  stream.publish.mockImplementationOnce(timeOut).mockImplementationOnce(timeOut);
  write();
  await advance(3_000);
  expect(outcomes).toEqual(["stored"]);
});

test("a write to a stream without a leader fails with a no-quorum error, and does not report JetStream as disabled", async () => {
  const { stream, write, advance, outcomes } = await openStore();
  stream.publish.mockRejectedValue(new NatsError("503", ErrorCode.NoResponders));
  write();
  await advance(0);
  expect(outcomes).toEqual([expect.stringMatching(NO_QUORUM)]);
});

test("the store fetches changes that its NATS watch missed within a second", async () => {
  const { store, stream, changeElsewhere, advance } = await openStore();
  for (const name of ["a", "b", "c"]) changeElsewhere(name);
  await advance(1_000);
  expect(store.history.list()).toHaveLength(3);
  await advance(30_000);
  expect(stream.follow).toHaveBeenCalledTimes(2);
});

test("the store fetches no messages from a NATS stream that was deleted and recreated", async () => {
  const { store, stream, changeElsewhere, advance } = await openStore();
  changeElsewhere("a");
  stream.peek.mockResolvedValue({ ...(await stream.facts()), description: "Weir policies 2" });
  await advance(2_000);
  expect(store.history.list()).toEqual([]);
});

test("the store resumes reading after a NATS election, even if it cannot create a watch", async () => {
  const { store, stream, timeOut, changeElsewhere, write, advance } = await openStore();
  const noLeader = new NatsError("503", ErrorCode.NoResponders);
  for (let attempt = 0; attempt < 3; attempt++) stream.facts.mockRejectedValueOnce(noLeader);
  stream.follow.mockImplementation(timeOut);
  store.markSuspect();
  write();
  for (const [index, name] of ["a", "b"].entries()) {
    changeElsewhere(name);
    await advance(2_000);
    expect(store.history.list()).toHaveLength(index + 1);
  }
});

test.each([
  ["last", "unsent"],
  ["publish", "unconfirmed"],
] as const)(
  "when the NATS call `%s` finds no leader, the error marks the write as %s",
  async (request, noQuorum) => {
    const { store, stream } = await openStore();
    stream[request].mockRejectedValue(new NatsError("503", ErrorCode.NoResponders));
    const written = store.write(policyChange(serviceKey("default", "orders"), "random"));
    await expect(written).rejects.toMatchObject({ detail: { info: { noQuorum } } });
  },
);

test("the last good copy is written once the disk has room again", async () => {
  const { save, write, advance } = await openStore();
  save.mockRejectedValueOnce(new Error("full")).mockRejectedValueOnce(new Error("full"));
  write();
  await advance(14_000);
  expect(save.mock.settledResults.map(({ type }) => type)).toEqual([
    "rejected",
    "rejected",
    "fulfilled",
  ]);
});

test.each(["during", "before"])(
  "a write succeeds if the connection ends %s it, and another server answers soon",
  async (moment) => {
    const { stream, outcomes, write, advance, disconnect, reconnect } = await openStore();
    if (moment === "before") disconnect();
    else {
      stream.last.mockImplementationOnce(async () => {
        disconnect();
        throw ENDED_REQUEST;
      });
    }
    write();
    await advance(500);
    expect(outcomes).toEqual([]);
    await reconnect();
    await advance(50);
    expect(outcomes).toEqual(["stored"]);
  },
);

test("writes wait for a new connection only during the 2 s after its loss", async () => {
  const { outcomes, write, advance, disconnect } = await openStore();
  const failure = "policies cannot be changed now: the connection ended";
  disconnect();
  write();
  await advance(2_000);
  expect(outcomes).toEqual([failure]);
  write();
  await advance(0);
  expect(outcomes).toEqual([failure, failure]);
});

test.each([
  ["a repair", (store: NatsStore) => store.repair(), 0],
  ["the clearing of a history", (store: NatsStore) => store.clear(DELETION, 1), true],
])("%s waits for a new connection too", async (_, change, result) => {
  const { store, advance, disconnect, reconnect } = await openStore();
  disconnect();
  const outcome = change(store).catch((error: Error) => error.message);
  await advance(500);
  await reconnect();
  expect(await outcome).toBe(result);
});

test("a write that was sent on a lost connection is reported as unconfirmed", async () => {
  const { stream, outcomes, write, advance, disconnect } = await openStore();
  stream.publish.mockImplementationOnce(async () => {
    disconnect();
    throw ENDED_REQUEST;
  });
  write();
  await advance(2_000);
  expect(outcomes).toEqual([`policies cannot be changed now: the connection ended. ${DOUBT}`]);
});

test("an unconfirmed write that another change overtakes blames no quorum, and fails no queued write", async () => {
  const { stream, outcomes, write, advance, changeElsewhere, append } = await openStore();
  stream.publish.mockImplementationOnce(async () => {
    const theirs = changeElsewhere("orders");
    stream.last.mockImplementation(async (key) => (key === theirs?.key ? theirs : undefined));
    throw ENDED_REQUEST;
  });
  stream.publish.mockImplementation(
    async (key = "", value = "") => append({ key, value })?.revision ?? 0,
  );
  write("orders");
  for (let index = 0; index < 40; index++) write(`service-${index}`);
  await advance(500);
  expect(outcomes.filter((one) => one !== "stored")).toEqual([
    `another change came first. ${DOUBT}`,
  ]);
  expect(outcomes).toHaveLength(41);
});
