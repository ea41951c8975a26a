import { decode, encode } from "dns-packet";
import { expect, test } from "vitest";
import { type DnsQuery, parseDnsQuery } from "./dns-query.ts";
import { encodeDnsResponse } from "./dns-response.ts";

test.each([
  [0, 0],
  [1, 1],
])(
  "a query with EDNS version %i gets the extended response code %i",
  (ednsVersion, extendedRcode) => {
    const additionals = [{ type: "OPT", name: ".", ednsVersion } as never];
    const query = parseDnsQuery(
      encode({ questions: [{ type: "A", name: "a.weir" }], additionals }),
    ) as DnsQuery;
    const answer = { code: query.refusal ?? "NOERROR", zone: undefined, records: [] };
    const response = encodeDnsResponse(query, answer, { maxBytes: 512, asksAgain: true });
    expect(decode(response)).toMatchObject({
      flags: 0,
      additionals: [{ extendedRcode, ednsVersion: 0 }],
    });
  },
);
