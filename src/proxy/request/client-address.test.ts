import { expect, test } from "vitest";
import { isNetwork } from "../../shared/config/networks.ts";
import { TrustedProxies } from "./client-address.ts";

test.each([
  { peer: "127.0.0.1", forwardedFor: "", client: "127.0.0.1", because: "no proxy speaks for it" },
  { peer: "127.0.0.1", forwardedFor: "192.0.2.7", client: "192.0.2.7", because: "a proxy does" },
  { peer: "192.0.2.9", forwardedFor: "192.0.2.7", client: "192.0.2.9", because: "a stranger does" },
  {
    peer: "127.0.0.1",
    forwardedFor: "1.1.1.1, 192.0.2.7, 10.0.0.3",
    client: "192.0.2.7",
    because: "what stands before the first stranger is the stranger's own invention",
  },
  {
    peer: "127.0.0.1",
    forwardedFor: "10.0.0.3",
    client: "10.0.0.3",
    because: "a request may begin at a proxy",
  },
  { peer: "", forwardedFor: "192.0.2.7", client: "192.0.2.7", because: "a unix socket is local" },
  { peer: "::ffff:10.0.0.1", forwardedFor: "192.0.2.7", client: "192.0.2.7", because: "mapped" },
  { peer: "::1", forwardedFor: "[2001:db8::7]:4711", client: "2001:db8::7", because: "port" },
  { peer: "::1", forwardedFor: "192.0.2.7:4711", client: "192.0.2.7", because: "port" },
  { peer: "::1", forwardedFor: "unknown", client: "unknown", because: "a proxy may not say it" },
])(
  "for the peer $peer and X-Forwarded-For $forwardedFor, the client address is $client ($because)",
  ({ peer, forwardedFor, client }) => {
    const trusted = new TrustedProxies(["127.0.0.0/8", "::1", "10.0.0.0/8"]);
    expect(trusted.clientOf(peer, forwardedFor)).toBe(client);
  },
);

test.each(["10.0.0.0/8", "10.0.0.1", "::1/128", "fd00::/8"])("isNetwork accepts %s", (text) => {
  expect(isNetwork(text)).toBe(true);
});

test.each(["", "10.0.0.0/33", "::1/129", "10.0.0/8", "10.0.0.0/", "10.0.0.0/x", "host"])(
  "isNetwork rejects %s",
  (text) => {
    expect(isNetwork(text)).toBe(false);
  },
);
