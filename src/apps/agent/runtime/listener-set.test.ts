import { expect, test } from "vitest";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import { ChangeQueue } from "./change-queue.ts";
import { ListenerSet } from "./listener-set.ts";

function fixture() {
  const events: string[] = [];
  const spec = (key: string, port: number): ListenerSpec => ({
    key,
    address: `127.0.0.1:${port}`,
    async open(address, { inherits, serveAfter }) {
      if (key === "taken") throw new Error("in use");
      events.push(`${inherits ? "inherit" : "open"} ${key}`);
      void serveAfter?.then(() => events.push(`serve ${key}`));
      return { address, stop: async () => void events.push(`stop ${key}`) };
    },
  });
  const [changes, one, other] = [new ChangeQueue(), new ListenerSet(), new ListenerSet()];
  const apply = (first: ListenerSpec[], second: ListenerSpec[] = []) => {
    events.length = 0;
    return changes.apply((change) => {
      one.prepare(first, change);
      other.prepare(second, change);
    });
  };
  return { events, spec, changes, one, apply };
}

test("a reload opens and closes only the listeners that changed", async () => {
  const { events, spec, apply } = fixture();
  await apply([spec("a", 1), spec("b", 2)]);
  await apply([spec("a", 1), spec("c", 3)]);
  expect(events).toEqual(["open c", "stop b", "serve c"]);
});

test("a failed reload closes only the listeners that it opened", async () => {
  const { events, spec, one, apply } = fixture();
  await apply([spec("a", 1)]);
  await expect(apply([spec("b", 1), spec("c", 2), spec("taken", 3)])).rejects.toThrow("in use");
  expect(events).toEqual(["inherit b", "open c", "stop c", "stop b"]);
  expect([...one.addresses.keys()]).toEqual(["a"]);
});

test("two listener sets can swap their ports in one reload", async () => {
  const { events, spec, apply } = fixture();
  await apply([spec("a", 1)], [spec("b", 2)]);
  await apply([spec("a", 2)], [spec("b", 1)]);
  expect(events).toEqual(["inherit a", "inherit b", "stop a", "stop b", "serve a", "serve b"]);
});

test("stopping the agent rolls back a reload that is being prepared", async () => {
  const { events, spec, changes, one } = fixture();
  const applied = changes.apply((change) => {
    one.prepare([spec("a", 1)], change);
    change.onPrepare(() => void changes.close());
  });
  await expect(applied).rejects.toThrow("the agent is stopping");
  expect(events).toEqual(["open a", "stop a"]);
});
