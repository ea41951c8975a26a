import { expect, test } from "vitest";
import { withDefaultHeaders } from "./message-changes.ts";

test("default Set-Cookie headers are added only for cookies that the response does not set", () => {
  const headers = withDefaultHeaders(
    [["set-cookie", "state=2"]],
    [
      ["set-cookie", "state=1"],
      ["set-cookie", "session=new"],
    ],
  );
  expect(headers.map(([, value]) => value)).toEqual(["state=2", "session=new"]);
});
