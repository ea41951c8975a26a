import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { BusRequestError } from "../../src/replication/core/bus-request-error.ts";
import type { Bus, BusMessage, BusStateChange } from "../../src/shared/nats/bus.ts";
import { ClusterSubjects } from "../../src/shared/nats/core/subjects.ts";
import {
  BUS_FIXTURES,
  BUS_TIMEOUT_MS,
  type BusFixture,
} from "../support/replication/bus-fixtures.ts";

const subjects = new ClusterSubjects("contract");

const text = (payload: Uint8Array): string => Buffer.from(payload).toString();
const bytes = (content: string): Uint8Array => Buffer.from(content);

for (const { name, start, isHere } of BUS_FIXTURES)
  describe.skipIf(!isHere)(`a bus over ${name}`, () => {
    let fixture: BusFixture;
    beforeEach(async () => {
      fixture = await start();
    }, BUS_TIMEOUT_MS);
    afterEach(() => fixture.end(), BUS_TIMEOUT_MS);

    async function joined(...names: string[]): Promise<Bus[]> {
      const buses = names.map((name) => fixture.join(name));
      await fixture.until("all are connected", () => buses.every(({ state }) => state.isConnected));
      return buses;
    }

    async function pair(): Promise<[Bus, Bus]> {
      const [a, b] = await joined("a", "b");
      if (a === undefined || b === undefined) throw new Error("no pair");
      return [a, b];
    }

    /** Subscribes, and returns a live list of the received payloads as text. */
    function heard(bus: Bus, pattern: string): string[] {
      const got: string[] = [];
      bus.subscribe(pattern, ({ payload }) => got.push(text(payload)));
      return got;
    }

    /** Publishes until a message arrives, because subscribing is asynchronous. */
    async function reaches(from: Bus, subject: string, got: readonly string[]): Promise<void> {
      await fixture.until("the subscription stands", () => {
        if (got.length === 0) from.publish(subject, bytes("probe"));
        return got.length > 0;
      });
    }

    /** Waits for a request to end, and returns its failure reason. */
    async function failure(request: Promise<Uint8Array>): Promise<string> {
      let reason: string | undefined;
      request.then(
        (answer) => {
          reason = `answered ${text(answer)}`;
        },
        (error: unknown) => {
          reason = error instanceof BusRequestError ? error.reason : String(error);
        },
      );
      await fixture.until("the request ends", () => reason !== undefined);
      return reason ?? "";
    }

    test("a new bus drops messages until it has connected", async () => {
      const bus = fixture.join("a");
      const changes: BusStateChange[] = [];
      bus.onState((change) => changes.push(change));
      expect(bus.state).toMatchObject({ isConnected: false, server: "", rttMs: undefined });
      expect(bus.publish("x.y", bytes("early"))).toBe(false);
      expect(await failure(bus.request("x.y", bytes("early"), 1_000))).toBe("disconnected");
      await fixture.until("it is connected", () => bus.state.isConnected);
      expect(changes.map(({ kind }) => kind)).toEqual(["connected"]);
      expect(bus.state).toMatchObject({
        maxPayloadBytes: 4096,
        reconnectCount: 0,
        droppedCount: 2,
        lastProblem: undefined,
      });
    });

    test("a bus delivers messages from other buses intact and in order, but not its own messages", async () => {
      const [a, b] = await pair();
      const subject = subjects.of("delta", "a@1");
      const own = heard(a, subjects.all("delta"));
      const others = heard(b, subjects.all("delta"));
      const elsewhere = heard(b, subjects.all("hb"));
      await reaches(a, subject, others);
      others.length = 0;
      const sent = Array.from({ length: 500 }, (_, i) => `${i}\r\nPUB ${subject} 0\r\n`);
      for (const payload of ["", ...sent]) expect(a.publish(subject, bytes(payload))).toBe(true);
      await fixture.until("all arrived", () => others.at(-1) === sent.at(-1));
      expect(others.filter((payload) => payload !== "probe")).toEqual(["", ...sent]);
      expect(own).toEqual([]);
      expect(elsewhere).toEqual([]);
    });

    test("a bus subscription made before connecting receives every message after connecting", async () => {
      const [a] = await joined("a");
      const b = fixture.join("b");
      const got: string[] = [];
      b.subscribe("x.>", ({ payload }) => got.push(text(payload)));
      await new Promise<void>((resolve, reject) => {
        b.onState(({ kind }) => {
          if (kind === "connected" && a?.publish("x.y.z", bytes("at once")) === true) resolve();
        });
        fixture.until("the message arrives", () => got.length > 0).catch(reject);
      });
      await fixture.until("the message arrives", () => got.length > 0);
      expect(got).toEqual(["at once"]);
    });

    test("a bus request gets its reply from a subscriber on another bus", async () => {
      const [a, b] = await pair();
      b.subscribe("x.ask", (message) => message.reply(bytes(`${text(message.payload)}!`)));
      // The requesting bus also subscribes, to show that it does not receive its own request.
      a.subscribe("x.ask", (message) => message.reply(bytes("mine")));
      let answer: string | undefined;
      await fixture.until("a subscriber responds", () => {
        a.request("x.ask", bytes("who"), 5_000).then(
          (payload) => {
            answer = text(payload);
          },
          () => undefined,
        );
        return answer !== undefined;
      });
      expect(answer).toBe("who!");
    });

    test("a bus request fails with `no-responders` without a subscriber, and with `timeout` without a reply", async () => {
      const [a, b] = await pair();
      a.subscribe("x.ask", (message) => message.reply(bytes("mine")));
      expect(await failure(a.request("x.ask", bytes(""), 600_000))).toBe("no-responders");
      const asked = heard(b, "x.silent");
      await reaches(a, "x.silent", asked);
      expect(await failure(a.request("x.silent", bytes(""), 20))).toBe("timeout");
    });

    test("a bus drops a reply to a message that was not a request", async () => {
      const [a, b] = await pair();
      const replies: boolean[] = [];
      b.subscribe("x.y", (message) => replies.push(message.reply(bytes("what?"))));
      await fixture.until("it is heard", () => {
        a.publish("x.y", bytes("statement"));
        return replies.length > 0;
      });
      expect(replies[0]).toBe(false);
      expect(b.state.droppedCount).toBeGreaterThan(0);
    });

    test("a bus rejects and counts oversized messages and invalid subjects", async () => {
      const [a] = await joined("a");
      if (a === undefined) throw new Error("no bus");
      expect(a.publish("x.y", new Uint8Array(4096))).toBe(true);
      expect(a.publish("x.y", new Uint8Array(4097))).toBe(false);
      expect(await failure(a.request("x.y", new Uint8Array(4097), 1_000))).toBe("too-large");
      expect(a.publish("x.*", bytes(""))).toBe(false);
      expect(a.publish("x y\r\nPUB z 0", bytes(""))).toBe(false);
      expect(a.state).toMatchObject({ isConnected: true, droppedCount: 4 });
    });

    test("a bus listener that throws does not affect other listeners", async () => {
      const [a, b] = await pair();
      b.subscribe("x.y", () => {
        throw new Error("planted");
      });
      b.onState(() => {
        throw new Error("planted");
      });
      const got = heard(b, "x.y");
      await reaches(a, "x.y", got);
      const before = b.state.listenerErrorCount;
      expect(before).toBeGreaterThan(0);
      expect(a.publish("x.y", bytes("after"))).toBe(true);
      await fixture.until("the next one arrives", () => got.includes("after"));
      expect(b.state.listenerErrorCount).toBeGreaterThan(before);
    });

    test("a closed bus subscription receives no messages", async () => {
      const [a, b] = await pair();
      const closed: string[] = [];
      const subscription = b.subscribe("x.y", ({ payload }) => closed.push(text(payload)));
      const open = heard(b, "x.y");
      await reaches(a, "x.y", open);
      subscription.close();
      closed.length = 0;
      a.publish("x.y", bytes("last"));
      await fixture.until("the other one hears it", () => open.includes("last"));
      expect(closed).toEqual([]);
    });

    test("a bus drops messages during an outage, and resumes its subscriptions afterwards", async () => {
      const [a, b] = await pair();
      const got = heard(b, "x.y");
      await reaches(a, "x.y", got);
      const changes: string[] = [];
      b.onState(({ kind }) => changes.push(kind));
      const pending = failure(a.request("x.y", bytes("under way"), 600_000));
      await fixture.outage();
      await fixture.until("both notice", () => !a.state.isConnected && !b.state.isConnected);
      expect(await pending).toBe("disconnected");
      expect(a.state.lastProblem?.kind).toBe("unreachable");
      expect(a.publish("x.y", bytes("lost"))).toBe(false);
      expect(await failure(a.request("x.y", bytes(""), 600_000))).toBe("disconnected");
      expect(a.state).toMatchObject({ rttMs: undefined, maxPayloadBytes: 4096 });
      await fixture.restore();
      await fixture.until("both are back", () => a.state.isConnected && b.state.isConnected);
      expect(changes.filter((kind) => kind !== "problem")).toEqual(["disconnected", "connected"]);
      expect(a.publish("x.y", bytes("after"))).toBe(true);
      await fixture.until("messages arrive again", () => got.includes("after"));
      expect(got).not.toContain("lost");
      expect(a.state.reconnectCount).toBe(1);
    });

    test("a closed bus neither sends nor receives messages", async () => {
      const [a, b] = await pair();
      const got: string[] = [];
      const listen = ({ payload }: BusMessage): number => got.push(text(payload));
      b.subscribe("x.y", listen);
      const changes: string[] = [];
      b.onState(({ kind }) => changes.push(kind));
      const witness = heard(fixture.join("c"), "x.y");
      await reaches(a, "x.y", witness);
      await Promise.all([b.close(), b.close()]);
      got.length = 0;
      a.publish("x.y", bytes("last"));
      await fixture.until("the witness hears it", () => witness.includes("last"));
      expect(b.publish("x.y", bytes(""))).toBe(false);
      expect(await failure(b.request("x.y", bytes(""), 1_000))).toBe("disconnected");
      expect({ got, changes }).toEqual({ got: [], changes: [] });
      expect(b.state.isConnected).toBe(false);
    });
  });
