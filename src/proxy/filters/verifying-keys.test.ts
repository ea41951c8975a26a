import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { expect, test } from "vitest";
import { parseVerifyingKeys } from "./verifying-keys.ts";

test("a key set stays usable when some of its entries are not keys", async () => {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const token = await new SignJWT({ sub: "ann" })
    .setProtectedHeader({ alg: "ES256" })
    .sign(privateKey);
  const keys = parseVerifyingKeys(
    JSON.stringify({ keys: [null, "x", [], await exportJWK(publicKey)] }),
  );
  expect(await keys?.verify(token)).toEqual({ sub: "ann" });
});

test.each(["null", "[]", "{}", '{"keys":{}}'])("%s is not a key set", (text) => {
  expect(parseVerifyingKeys(text)).toBeUndefined();
});
