import { expect, test } from "vitest";
import { withDefaultHeaders } from "./message-changes.ts";

test("a response that sets one cookie keeps the session cookie that an earlier filter renewed", () => {
  const headers = withDefaultHeaders(
    [["set-cookie", "state=2"]],
    [
      ["set-cookie", "state=1"],
      ["set-cookie", "session=new"],
    ],
  );
  expect(headers.map(([, value]) => value)).toEqual(["state=2", "session=new"]);
});
