import { expect, test } from "vitest";
import { searchFor } from "./search.ts";

test("a search needs each of its words in any text of a row", () => {
  const finds = (search: string) => searchFor(search)("Expired", "orders", "10.0.0.7:8080");
  expect(["", "EXPIRED", " :8080  orders ", "default/orders"].map(finds)).not.toContain(false);
  expect(["fault", "default/", "expired cart"].map(finds)).not.toContain(true);
});
