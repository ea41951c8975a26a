import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** V8 keeps the text of every loaded file, and the objects that the file creates take several times as much. */
const MAX_SOURCE_BYTES = 3_150_000;

/** Writes the URLs of all loaded scripts when the process exits. */
const PROBE = `process.on("exit", () => {
  const session = new (require("node:inspector").Session)();
  const urls = [];
  session.connect();
  session.on("Debugger.scriptParsed", ({ params }) => urls.push(params.url));
  session.post("Debugger.enable");
  session.disconnect();
  require("node:fs").writeFileSync("loaded.json", JSON.stringify(urls));
});`;

test("a plain agent loads only the code that it needs", async () => {
  const cwd = scratchFolder();
  writeFileSync(join(cwd, "probe.cjs"), PROBE);
  const env = {
    NODE_OPTIONS: "--require ./probe.cjs",
    WEIR_CONTROL_PLANE: `127.0.0.1:${await freePort()}`,
    WEIR_STATE_DIR: join(cwd, "state"),
  };
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const agent = new WeirProcess(["agent", ...ports], { cwd, env });
  await agent.line(/Try next/);
  expect(await agent.end()).toBe(0);

  const urls: string[] = JSON.parse(readFileSync(join(cwd, "loaded.json"), "utf8"));
  const source = urls
    .filter((url) => url.startsWith("file:"))
    .map((url) => readFileSync(new URL(url), "utf8"))
    .join("");
  const unused = [
    "/weir.v1.AdminService/",
    "NatsConnectionImpl",
    "X509CertificateGenerator",
    "ERR_JOSE_GENERIC",
  ];
  expect(source.includes("/weir.v1.RegistryService/")).toBe(true);
  expect(unused.filter((marker) => source.includes(marker))).toEqual([]);
  expect(source.length).toBeLessThan(MAX_SOURCE_BYTES);
});
