/**
 * The image's health check. The image can run the control plane or the agent, on any port: this script
 * finds out which one runs and calls `weir health` with its address. If the flags of the process are not
 * enough, for example with a certificate for another name, set the arguments in WEIR_HEALTH:
 * `--server weir.example:7400 --ca /etc/weir/ca.pem`.
 */
import { existsSync, readFileSync } from "node:fs";

/** The command line of process 1; that of an init ends with the same words. */
const parts = readFileSync("/proc/1/cmdline", "utf8").split("\0");
// A process that has masked a secret in its arguments shows them as one text.
const words = parts[1] ? parts : parts[0].split(" ");
const role = words.find((word) => ["server", "agent", "dev"].includes(word)) ?? "server";

function setting(flag, variable, fallback) {
  const at = words.findIndex((word) => word === flag || word.startsWith(`${flag}=`));
  const typed = words[at]?.includes("=") ? words[at].slice(flag.length + 1) : words[at + 1];
  const address = (at === -1 ? process.env[variable] : typed) || fallback;
  // A process that listens on all addresses is reachable on loopback.
  return address.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:");
}

const asks = {
  server: () => ["--server", setting("--listen", "WEIR_LISTEN", "127.0.0.1:7400")],
  agent: () => ["--agent", setting("--admin", "WEIR_ADMIN", "127.0.0.1:15000")],
  dev: () => ["--server", setting("--server-listen", "WEIR_SERVER_LISTEN", "127.0.0.1:7400")],
};

const main = new URL("dist/apps/cli/main.js", import.meta.url).pathname;
const said = process.env.WEIR_HEALTH?.trim();
// A replica of an initialised cluster tells a caller without an identity only that it is alive.
if (
  !said &&
  role === "server" &&
  existsSync(`${setting("--state-dir", "WEIR_STATE_DIR", ".")}/authority`)
) {
  const response = await fetch(
    `http://${setting("--admin", "WEIR_ADMIN", "127.0.0.1:7401")}/healthz`,
  );
  process.exit(response.ok ? 0 : 1);
}
const args = said ? said.split(/\s+/) : asks[role]();
// Docker reserves the exit code 2.
process.on("exit", (code) => {
  process.exitCode = code === 0 ? 0 : 1;
});
// The command runs in this process, because the check repeats every few seconds and starting Node is expensive.
process.argv = [process.execPath, main, "health", ...args];
await import(main);
