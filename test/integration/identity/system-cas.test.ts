import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { expect, test } from "vitest";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { certified, portOf } from "../../support/identity/outside-server.ts";
import { runCommand } from "../../support/programs/run-command.ts";

/** Runs in its own process, because Node reads the operating system's trust store only once. */
const DIAL = `
  import { once } from "node:events";
  import { TlsDialer } from "./src/identity/tls/endpoint-tls.ts";
  const options = { host: "127.0.0.1", port: Number(process.env.PORT) };
  const address = { kind: "ip", value: options.host };
  for (const ca of [undefined, process.env.OTHER_CA]) {
    const socket = new TlsDialer().connect({ tls: { kind: "backend", ca }, address, protocols: [], options });
    console.log(await once(socket, "secureConnect").then(() => "trusted", () => "rejected"));
    socket.destroy();
  }
`;

test.runIf(IS_LINUX)(
  "the operating system's CAs verify a backend, unless a CA is configured",
  async () => {
    const { ca, pair } = certified("IP:127.0.0.1");
    const env = {
      SSL_CERT_FILE: `${scratchFolder()}/store.pem`,
      PORT: String(await portOf(createServer(pair))),
      OTHER_CA: certified().ca,
    };
    writeFileSync(env.SSL_CERT_FILE, ca);
    const stdout = await runCommand(process.execPath, ["--input-type=module", "-e", DIAL], { env });
    expect(stdout).toBe("trusted\nrejected\n");
  },
);
