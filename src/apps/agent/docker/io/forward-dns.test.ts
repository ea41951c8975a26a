import { decode, encode } from "dns-packet";
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../../../../../test/support/harness/free-port.ts";
import { listenForDns } from "../../../../shared/dns/dns-listener.ts";
import { forwardDnsQuery } from "./forward-dns.ts";

const QUERY = encode({ id: 7, questions: [{ type: "A", name: "example.test" }] });

/** Starts a server that responds with the code that `respond` returns. */
async function aServer(respond: () => number | undefined): Promise<string> {
  const server = await listenForDns(`127.0.0.1:${await freePort()}`, "", {
    respond() {
      const flags = respond();
      return flags === undefined ? undefined : encode({ id: 7, type: "response", flags });
    },
    refuse: () => undefined,
  });
  onTestFinished(() => server.stop());
  return server.address;
}

test.each([
  [[2, 4, 5, 0], "NOERROR"],
  [[3, 0], "NXDOMAIN"],
  [[5], "REFUSED"],
])("servers that respond with the codes %j yield %s", async (codes, rcode) => {
  const servers = await Promise.all(codes.map((code) => aServer(() => code)));
  for (const transport of ["udp", "tcp"] as const) {
    const response = await forwardDnsQuery(QUERY, transport, servers);
    expect(response && decode(response)).toMatchObject({ rcode });
  }
});

test("the only server may use the time that Docker's resolver waits", async () => {
  const slow = await aServer(() => {
    vi.advanceTimersByTime(3_500);
    return 0;
  });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const response = await forwardDnsQuery(QUERY, "udp", [slow]).finally(() => vi.useRealTimers());
  expect(response && decode(response)).toMatchObject({ rcode: "NOERROR" });
});
