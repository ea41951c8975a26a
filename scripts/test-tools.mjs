/** The system packages of `npm run test:full`. `npm test` installs none. */
import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { delimiter, isAbsolute, join } from "node:path";

const IS_MAC = process.platform === "darwin";

/** The package of each program or file. */
const PACKAGES = {
  curl: "curl",
  dig: IS_MAC ? "bind" : "bind9-dnsutils",
  etcd: IS_MAC ? "etcd" : "etcd-server",
  faketime: IS_MAC ? "libfaketime" : "faketime",
  fish: "fish",
  haproxy: "haproxy",
  initdb: "postgresql",
  nginx: "nginx",
  openssl: "openssl",
  pip3: IS_MAC ? "python3" : "python3-pip",
  prometheus: "prometheus",
  ps: "procps",
  python3: "python3",
  zsh: "zsh",
  ...(process.platform === "linux" && {
    "/usr/share/java/zookeeper.jar": "zookeeper",
    chromium: "chromium",
    ip: "iproute2",
    iptables: "iptables",
    nft: "nftables",
    pebble: "pebble",
    "systemd-analyze": "systemd",
  }),
};

/** Debian has a folder for each version of PostgreSQL. */
const POSTGRES_VERSIONS = "/usr/lib/postgresql";

/** The system services that packages also install. */
const SERVICES = {
  postgresql: "postgresql",
  prometheus: "prometheus",
  haproxy: "haproxy",
  nginx: "nginx",
  "etcd-server": "etcd",
};

/** Folders with servers that are not in every user's PATH. */
const EXTRA_DIRECTORIES = ["/usr/sbin", "/usr/local/sbin", "/opt/homebrew/bin"];

/** Exists while Debian's nginx service runs. */
const NGINX_PID_FILE = "/run/nginx.pid";

/** Exists when systemd is the init system. */
const SYSTEMD_RUNS = "/run/systemd/system";

function isInstalled(tool) {
  if (isAbsolute(tool)) return existsSync(tool);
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

export function missingTools() {
  return Object.keys(PACKAGES).filter((tool) => !isInstalled(tool));
}

function packagesOf(tools) {
  return [...new Set(tools.map((tool) => PACKAGES[tool]))];
}

/** The command with which a user can install `tools`. */
function installCommand(tools) {
  const packages = packagesOf(tools).join(" ");
  return IS_MAC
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
  say(`some tests will be skipped; to run them: ${installCommand(tools)}`);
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
