import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { MAX_SUBSCRIPTIONS } from "../core/subscription.ts";

const requestOf = (service: string) => ({ namespace: "default", service, resume: undefined });
const many = (name: string, count: number) =>
  Array.from({ length: count }, (_, i) => requestOf(`${name}-${i}`));

function aPlane() {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  clock.advance(10);
  const register = (service: string) => {
    plane.replica.register(
      aRegisterInput({ service, id: "a", registrationId: `${service}-run` as never }),
    );
  };
  return { plane, clock, register };
}

test("an agent can subscribe to a service after 10,000 subscriptions to services that do not exist", () => {
  const { plane, clock, register } = aPlane();
  // Connect as an observer, so that the test need not acknowledge updates.
  const agent = new TestAgent(plane, "old", false);
  expect(agent.session.subscribe(many("guess", MAX_SUBSCRIPTIONS))).toEqual([]);
  expect(agent.session.subscribe([...many("more", 50), requestOf("orders")])).toEqual([]);
  expect(plane.watches.agentViews()[0]?.subscriptionCount).toBe(MAX_SUBSCRIPTIONS);
  register("orders");
  clock.advance(10);
  expect(agent.updateLines.at(-1)).toContain("+a:healthy");
});

test("at the subscription limit, only the new subscription is rejected if all subscribed services exist", () => {
  const { plane, clock, register } = aPlane();
  const services = many("service", MAX_SUBSCRIPTIONS);
  for (const { service } of services) register(service);
  clock.advance(10);
  const agent = new TestAgent(plane, "busy");
  expect(agent.session.subscribe(services)).toEqual([]);
  expect(agent.session.subscribe(services.slice(0, 1))).toEqual([]);
  expect(agent.session.subscribe([requestOf("late")])).toEqual([requestOf("late")]);
  expect(agent.endedWith).toBeUndefined();
});

test("unsubscribing from one service has no effect on a stream that watches all services", () => {
  const { plane, clock, register } = aPlane();
  const other = new TestAgent(plane, "other").watch();
  const all = new TestAgent(plane, "all");
  all.session.subscribeAll();
  all.session.unsubscribe([requestOf("orders")]);
  register("orders");
  clock.advance(10);
  for (const agent of [other, all]) expect(agent.updateLines.join()).toContain("+a:healthy");
});
