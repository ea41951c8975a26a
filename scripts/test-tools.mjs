/** Programs that tests need and npm cannot install. */
import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { delimiter, join } from "node:path";

/**
 * nginx: an HTTP server from another project. wrk: steady load. openssl: all kinds of certificates. python3: the
 * services of docs/start/adding-a-service.md. pip3: Python's gRPC, which tests install into a separate folder.
 * initdb: PostgreSQL, whose protocol is not HTTP. prometheus: its alerts and dashboards. dig: a client of
 * DNS. haproxy: what `weir haproxy` controls. etcd: a registry that `weir mirror` follows. faketime: a wrong clock.
 */
const TOOLS = ["nginx", "wrk", "openssl", "python3", "dig", "haproxy", "etcd", "curl", "ps"];

/** Partitions between network namespaces, which only root on Linux can make. */
const NETWORK_TOOLS =
  process.platform === "linux" && process.getuid() === 0 ? ["ip", "iptables"] : [];

/** The test authority of Let's Encrypt, which Debian and Ubuntu package. */
const ACME_TOOLS = process.platform === "linux" ? ["pebble"] : [];

/** Only `npm run test:full` needs these. */
const FULL_TOOLS = ["pip3", "initdb", "prometheus", "faketime", ...ACME_TOOLS, ...NETWORK_TOOLS];

/** Packages whose names differ from their programs'. */
const PACKAGES = {
  dig: process.platform === "darwin" ? "bind" : "bind9-dnsutils",
  etcd: process.platform === "darwin" ? "etcd" : "etcd-server",
  faketime: process.platform === "darwin" ? "libfaketime" : "faketime",
  initdb: "postgresql",
  ip: "iproute2",
  ps: "procps",
  pip3: process.platform === "darwin" ? "python3" : "python3-pip",
};

/** Debian has a folder for each version of PostgreSQL. */
const POSTGRES_VERSIONS = "/usr/lib/postgresql";

/** The system services that packages also install. */
const SERVICES = {
  postgresql: "postgresql",
  prometheus: "prometheus",
  haproxy: "haproxy",
  "etcd-server": "etcd",
};

/** Folders with servers that are not in every user's PATH. */
const EXTRA_DIRECTORIES = ["/usr/sbin", "/usr/local/sbin", "/opt/homebrew/bin"];

/** Exists while Debian's nginx service runs. */
const NGINX_PID_FILE = "/run/nginx.pid";

/** Exists when systemd is the init system. */
const SYSTEMD_RUNS = "/run/systemd/system";

function isInstalled(tool) {
  const versions = existsSync(POSTGRES_VERSIONS) ? readdirSync(POSTGRES_VERSIONS) : [];
  const directories = [
    ...(process.env.PATH ?? "").split(delimiter),
    ...EXTRA_DIRECTORIES,
    ...versions.map((version) => join(POSTGRES_VERSIONS, version, "bin")),
  ];
  return directories.some((directory) => {
    try {
      accessSync(join(directory, tool), constants.X_OK);
      return directory !== "";
    } catch {
      return false;
    }
  });
}

export function missingTools({ isFull }) {
  return [...TOOLS, ...(isFull ? FULL_TOOLS : [])].filter((tool) => !isInstalled(tool));
}

function packagesOf(tools) {
  return [...new Set(tools.map((tool) => PACKAGES[tool] ?? tool))];
}

/** The command with which a user can install `tools`. */
export function installCommand(tools) {
  const packages = packagesOf(tools).join(" ");
  return process.platform === "darwin"
    ? `brew install ${packages}`
    : `sudo apt-get install -y --no-install-recommends ${packages}`;
}

/**
 * Installs `tools` when this process is root on Debian or a derivative. Otherwise it prints the command to install
 * them, and tests that need them are skipped and counted.
 */
export function installTools(tools, { say, run }) {
  if (tools.length === 0) return;
  const wasRunning = existsSync(NGINX_PID_FILE);
  const isAllowed = process.getuid?.() === 0 && existsSync("/etc/debian_version");
  if (isAllowed) {
    say(`installing ${packagesOf(tools).join(", ")} for the tests (apt-get)`);
    if (aptInstall(tools, run) || aptUpdateAndInstall(tools, run)) {
      // An extra precaution against leaving an unwanted web server on port 80.
      if (!wasRunning && existsSync(NGINX_PID_FILE)) run("nginx", ["-s", "stop"]);
      // systemd ignores RUNLEVEL, and would also start the services at the next boot.
      const services = packagesOf(tools).flatMap((name) => SERVICES[name] ?? []);
      if (services.length > 0 && existsSync(SYSTEMD_RUNS)) {
        run("systemctl", ["disable", "--now", "--quiet", ...services]);
      }
      return;
    }
  }
  say(
    `tests that need ${tools.join(" or ")} will be skipped; to run them: ${installCommand(tools)}`,
  );
}

function aptUpdateAndInstall(tools, run) {
  return run("apt-get", ["-qq", "update"]) && aptInstall(tools, run);
}

function aptInstall(tools, run) {
  // RUNLEVEL=1 (single user) keeps the packages' scripts from starting their services.
  const quiet = ["DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1"];
  const apt = ["apt-get", "-qq", "-y", "--no-install-recommends", "install"];
  return run("env", [...quiet, ...apt, ...packagesOf(tools)]);
}
