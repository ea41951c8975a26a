import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { quietLog } from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { FILE_POLL_MS } from "./reloading-files.ts";
import { createTokenGetter, TokenFiles } from "./token-files.ts";

const OLD = "old-0123456789abcdef";
const NEW = "new-0123456789abcdef";

test("during a token rotation both tokens are accepted, and afterwards only the new token", () => {
  const tokenFile = join(scratchFolder(), "tokens");
  const clock = new FakeClock();
  writeFileSync(tokenFile, OLD);
  const tokens = new TokenFiles({ tokenFile }, clock, quietLog);
  onTestFinished(() => tokens.stop());
  const accepted = () => [OLD, NEW].filter((token) => tokens.nameOf(token) !== undefined);
  expect(accepted()).toEqual([OLD]);
  writeFileSync(tokenFile, `${OLD}\nweb:${NEW}\n`);
  clock.advance(FILE_POLL_MS);
  expect(accepted()).toEqual([OLD, NEW]);
  writeFileSync(tokenFile, `web:${NEW}\n`);
  clock.advance(FILE_POLL_MS);
  expect(accepted()).toEqual([NEW]);
});

test("a token file with only a comment revokes all tokens, whereas an empty file is ignored", () => {
  const tokenFile = join(scratchFolder(), "tokens");
  const clock = new FakeClock();
  writeFileSync(tokenFile, OLD);
  const tokens = new TokenFiles({ tokenFile }, clock, quietLog);
  onTestFinished(() => tokens.stop());
  writeFileSync(tokenFile, "");
  clock.advance(5 * FILE_POLL_MS);
  expect(tokens.nameOf(OLD)).toBe("token");
  writeFileSync(tokenFile, "# none\n");
  clock.advance(FILE_POLL_MS);
  expect(tokens.nameOf(OLD)).toBeUndefined();
  expect(() => new TokenFiles({ tokenFile }, clock, quietLog)).toThrow("it contains no token");
});

test("a client sends the first token that its token file currently contains", () => {
  const tokenFile = join(scratchFolder(), "token");
  writeFileSync(tokenFile, `agent:${OLD}\n`);
  const source = createTokenGetter(
    { tokenFile, token: "of-a-variable-0123" },
    new FakeClock(),
    quietLog,
  );
  expect(source()).toBe(OLD);
  writeFileSync(tokenFile, `${NEW}\n${OLD}\n`);
  expect(source()).toBe(NEW);
});

test("a client without a token file sends the token from the environment, if any", () => {
  const clock = new FakeClock();
  expect(createTokenGetter({ token: NEW }, clock, quietLog)()).toBe(NEW);
  expect(createTokenGetter({}, clock, quietLog)()).toBeUndefined();
  expect(() => createTokenGetter({ tokenFile: "/nowhere/token" }, clock, quietLog)).toThrow(
    "cannot use /nowhere/token: there is no such file",
  );
});
